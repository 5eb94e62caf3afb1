package notify

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"sync"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// WithPublicRoots adds the embedded certificates of the public CAs to a pool, and returns it.
func WithPublicRoots(pool *x509.CertPool) *x509.CertPool {
	for root := range bundle.Roots() {
		// One certificate that Go cannot parse must not disable the others.
		if certificate, err := x509.ParseCertificate(root.Certificate); err == nil {
			pool.AddCertWithConstraint(certificate, root.Constraint)
		}
	}
	return pool
}

// trustingTransport trusts the CAs in the certificate files, such as SSL_CERT_FILE, and the public ones.
// Go alone would drop the public CAs as soon as it finds a file, but pools can have different endpoints.
var trustingTransport = sync.OnceValue(func() *http.Transport {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: WithPublicRoots(roots)}
	return transport
})

// lazyTransport reads the certificates for the first request, because most directors send none.
type lazyTransport struct{}

// RoundTrip implements http.RoundTripper.
func (lazyTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	return trustingTransport().RoundTrip(request)
}
