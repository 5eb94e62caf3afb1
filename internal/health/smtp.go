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

// maxSMTPBytes limits how much is read from a mail server.
const maxSMTPBytes = 16 << 10

// parseSMTP builds a check that waits for the greeting, sends EHLO and quits.
func parseSMTP(check *v1alpha1.HealthCheck) (checkFunc, error) {
	config, err := tlsConfig(check.TLS, "")
	if err != nil {
		return nil, err
	}
	name := userAgent
	if check.SMTP != nil {
		name = cmp.Or(check.SMTP.HelloName, name)
	}
	return passFail(func(ctx context.Context, server netip.AddrPort) error {
		conn, err := dial(ctx, server, config)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		defer interruptWhenDone(ctx, conn)()
		client, err := smtp.NewClient(limitedConn{conn, io.LimitReader(conn, maxSMTPBytes)}, server.Addr().String())
		if err != nil {
			return smtpError(err)
		}
		if err := client.Hello(name); err != nil {
			return smtpError(err)
		}
		// The server is healthy. Some servers close the connection without replying to QUIT.
		_ = client.Quit()
		return nil
	}), nil
}

// limitedConn reads through a limited reader.
type limitedConn struct {
	net.Conn
	from io.Reader
}

// Read implements net.Conn.
func (b limitedConn) Read(p []byte) (int, error) { return b.from.Read(p) }

// smtpError converts a session error to a message for users.
func smtpError(err error) error {
	var reply *textproto.Error
	var protocol textproto.ProtocolError
	switch {
	case errors.As(err, &reply):
		return failure{fmt.Sprintf("SMTP reply %d", reply.Code), " " + quoted(reply.Msg)}
	case errors.As(err, &protocol):
		return failed("response is not valid SMTP")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return failed("connection closed without an SMTP greeting")
	default:
		return connectError(err)
	}
}
