package health

import (
	"errors"
	"syscall"
)

// failure is an error whose summary contains no text from the server. The detail may quote the reply.
type failure struct{ summary, detail string }

func (f failure) Error() string { return f.summary + f.detail }

// failed returns an error that quotes nothing.
func failed(summary string) error { return failure{summary: summary} }

// redact describes an error without the server's reply. Errors of libraries may quote the reply, so an error of
// unknown origin gets a generic text.
func redact(kind Type, err error) string {
	var classified failure
	switch {
	case errors.As(err, &classified):
		return classified.summary
	case kind.ChecksNode(), kind == VIP, kind == ICMP, errors.Is(err, ErrInconclusive), errors.As(err, new(syscall.Errno)):
		return err.Error()
	default:
		return "unexpected response"
	}
}
