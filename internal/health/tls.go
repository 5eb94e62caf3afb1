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

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// tlsConfig returns nil for a check without TLS. name is the default server name.
func tlsConfig(check *v1alpha1.TLSCheck, name string) (*tls.Config, error) {
	if check == nil {
		return nil, nil
	}
	config := &tls.Config{
		ServerName: cmp.Or(check.ServerName, name),
		// An old server must pass as long as clients can use it.
		MinVersion:   tls.VersionTLS10, //nolint:gosec // Checks send no secrets.
		CipherSuites: allCipherSuites(),
		// Some servers renegotiate to request an optional client certificate.
		Renegotiation: tls.RenegotiateOnceAsClient,
	}
	if check.CABundle == "" {
		config.InsecureSkipVerify = true //nolint:gosec // The API verifies certificates only with a caBundle.
		return config, nil
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM([]byte(check.CABundle)) {
		return nil, errors.New("tls.caBundle has no valid certificate")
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

// dial connects to a server, with TLS if config is not nil.
func dial(ctx context.Context, server netip.AddrPort, config *tls.Config) (net.Conn, error) {
	conn, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", server.String())
	if err != nil {
		return nil, connectError(err)
	}
	conn = meterOf(ctx).wrap(conn)
	if config == nil {
		return conn, nil
	}
	secure := tls.Client(conn, forServer(config, server))
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, tlsError(err)
	}
	return secure, nil
}

// forServer verifies the certificate against the server's address if config has no server name.
func forServer(config *tls.Config, server netip.AddrPort) *tls.Config {
	if config.ServerName != "" || config.InsecureSkipVerify {
		return config
	}
	config = config.Clone()
	config.ServerName = server.Addr().String()
	return config
}

// tlsError converts a handshake error to a message for users.
func tlsError(err error) error {
	var header tls.RecordHeaderError
	var host x509.HostnameError
	switch {
	case errors.As(err, &header):
		return failed("response is not valid TLS")
	case errors.As(err, &host):
		return failed("certificate is not valid for " + host.Host)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return failed("certificate is not signed by a CA in caBundle")
	default:
		return connectError(err)
	}
}
