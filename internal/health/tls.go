package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// tlsConfig returns how a check speaks TLS; nil if it does not. Name is that of the server if
// the check has none.
func tlsConfig(check *v1alpha1.TLSCheck, name string) (*tls.Config, error) {
	if check == nil {
		return nil, nil
	}
	config := &tls.Config{
		ServerName: cmp.Or(check.ServerName, name),
		// An old server is to be found up as long as clients can use it.
		MinVersion:   tls.VersionTLS10, //nolint:gosec // No secret is sent by it.
		CipherSuites: allCipherSuites(),
		// Some servers renegotiate to request an optional client certificate.
		Renegotiation: tls.RenegotiateOnceAsClient,
	}
	if check.CABundle == "" {
		config.InsecureSkipVerify = true //nolint:gosec // The API says so; a name may be asked for without being checked.
		return config, nil
	}
	config.RootCAs = x509.NewCertPool()
	// Text that comes from Windows ends its lines otherwise, and is the same.
	if !config.RootCAs.AppendCertsFromPEM([]byte(strings.ReplaceAll(check.CABundle, "\r\n", "\n"))) {
		return nil, errors.New("tls.caBundle has no certificate that can be read")
	}
	return config, nil
}

// allCipherSuites includes those that Go no longer offers by default, such as RSA key exchange. Go still prefers
// the secure ones. Negative serial numbers need the GODEBUG setting x509negativeserial, which each program sets.
func allCipherSuites() []uint16 {
	var ids []uint16
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		ids = append(ids, suite.ID)
	}
	return ids
}

// dial connects to a server, by TLS if there is a config.
func dial(ctx context.Context, server netip.AddrPort, config *tls.Config) (net.Conn, error) {
	conn, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", server.String())
	if err != nil {
		return nil, connectError(err)
	}
	conn = meterOf(ctx).wrap(conn)
	if config == nil {
		return conn, nil
	}
	secure := tls.Client(conn, named(config, server))
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, tlsError(err)
	}
	return secure, nil
}

// named returns the config for a server: without a name its certificate has to be of its address.
func named(config *tls.Config, server netip.AddrPort) *tls.Config {
	if config.ServerName != "" || config.InsecureSkipVerify {
		return config
	}
	config = config.Clone()
	config.ServerName = server.Addr().String()
	return config
}

// tlsError replaces an error of a handshake by the words that users see.
func tlsError(err error) error {
	var header tls.RecordHeaderError
	var host x509.HostnameError
	switch {
	case errors.As(err, &header):
		return failed("it does not speak TLS")
	case errors.As(err, &host):
		return failed("its certificate is not for " + host.Host)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return failed("its certificate is signed by nobody in caBundle")
	default:
		return connectError(err)
	}
}
