package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/smtp"
	"net/textproto"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// mostGreeting bounds what is read of a mail server, in bytes.
const mostGreeting = 16 << 10

// readSMTP reads a check that waits for a mail server's greeting, introduces itself and leaves.
func readSMTP(check *v1alpha1.HealthCheck) (try, error) {
	config, err := tlsConfig(check.TLS, "")
	if err != nil {
		return nil, err
	}
	name := userAgent
	if check.SMTP != nil {
		name = cmp.Or(check.SMTP.HelloName, name)
	}
	return plain(func(ctx context.Context, server netip.AddrPort) error {
		conn, err := dial(ctx, server, config)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		defer interruptWhenDone(ctx, conn)()
		client, err := smtp.NewClient(bounded{conn, io.LimitReader(conn, mostGreeting)}, server.Addr().String())
		if err != nil {
			return smtpError(err)
		}
		if err := client.Hello(name); err != nil {
			return smtpError(err)
		}
		// It has said that it serves; some close the connection without a good-bye.
		_ = client.Quit()
		return nil
	}), nil
}

// bounded is a connection of which only so much is read.
type bounded struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (b bounded) Read(p []byte) (int, error) { return b.from.Read(p) }

// smtpError replaces an error of a conversation by the words that users see.
func smtpError(err error) error {
	var answer *textproto.Error
	var protocol textproto.ProtocolError
	switch {
	case errors.As(err, &answer):
		return failure{fmt.Sprintf("it answered %d", answer.Code), " " + quoted(answer.Msg)}
	case errors.As(err, &protocol):
		return failed("it does not speak SMTP")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return failed("it closed the connection without a greeting")
	default:
		return connectError(err)
	}
}
