// The director and the agent have the same setting.
//
//go:debug x509negativeserial=1

package health

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestOldTLSServersPass(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7badcafe)}
	positive, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	// Go creates no such certificate. The signature becomes invalid, but a check without caBundle ignores it.
	negative := bytes.Replace(positive, []byte{0x7b, 0xad, 0xca, 0xfe}, []byte{0x8b, 0xad, 0xca, 0xfe}, 1)
	for name, config := range map[string]*tls.Config{
		"RSA key exchange only": {
			Certificates: []tls.Certificate{{Certificate: [][]byte{positive}, PrivateKey: key}},
			MaxVersion:   tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256},
		},
		"negative serial number": {Certificates: []tls.Certificate{{Certificate: [][]byte{negative}, PrivateKey: key}}},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			server.Listener = tls.NewListener(server.Listener, config)
			server.Start()
			defer server.Close()
			check := v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckHTTP, TLS: &v1alpha1.TLSCheck{}}
			wantOutcome(t, checkOnce(t, server.Listener.Addr().String(), check), "")
		})
	}
}
