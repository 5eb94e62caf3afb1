package notify

import (
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// It runs in a child process because crypto/x509 reads the files only once. test/install sends a
// notification to a server with a private CA.
func TestPublicCAsRemainBesideAPrivateOne(t *testing.T) {
	const child = "LVS_TEST_WITH_PRIVATE_CA"
	if os.Getenv(child) != "" {
		for root := range bundle.Roots() {
			certificate, err := x509.ParseCertificate(root.Certificate)
			if err != nil {
				t.Fatal(err)
			}
			options := x509.VerifyOptions{Roots: trustingTransport().TLSClientConfig.RootCAs, CurrentTime: certificate.NotBefore}
			if _, err := certificate.Verify(options); err != nil {
				t.Fatalf("%s: %v", certificate.Subject, err)
			}
		}
		return
	}
	server := httptest.NewTLSServer(nil)
	server.Close()
	file := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), child+"=1", "SSL_CERT_FILE="+file, "SSL_CERT_DIR="+t.TempDir())
	if output, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}
