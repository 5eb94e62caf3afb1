package app

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
)

// TestCertificateAuthoritiesWithoutFiles imitates the image, which has no certificate files.
// It runs in a child process because crypto/x509 loads the roots only once.
func TestCertificateAuthoritiesWithoutFiles(t *testing.T) {
	const child = "LVS_TEST_WITHOUT_CERTIFICATE_FILES"
	if os.Getenv(child) != "" {
		usePublicRoots()
		roots, err := x509.SystemCertPool()
		if err != nil || roots.Equal(x509.NewCertPool()) {
			t.Fatalf("no certificate authority is trusted, so a kubeconfig without a CA cannot work (error: %v)", err)
		}
		return
	}
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), child+"=1", "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
	if output, err := command.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}
