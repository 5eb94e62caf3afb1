//go:build programs

package programs

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
	"github.com/lvs-operator/lvs-operator/internal/health"
)

// startupTimeout is how long a program may take to start.
const startupTimeout = 30 * time.Second

// freePort returns an unused loopback port, which the tests use for TCP and UDP.
func freePort(t *testing.T) uint16 {
	t.Helper()
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return uint16(l.Addr().(*net.TCPAddr).Port)
}

// start runs a program from a Debian package until the test ends. It replaces {port} and {dir} in
// the arguments.
func start(t *testing.T, name, program, dir string, environment []string, args ...string) (port uint16) {
	t.Helper()
	downloads, err := cache.Default()
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := machine.UnpackProgram(t.Context(), downloads, name, program, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	port = freePort(t)
	replace := strings.NewReplacer("{port}", fmt.Sprint(port), "{dir}", dir)
	var command []string
	if exists(filepath.Join(dir, "passwd")) {
		// The program's user may not exist on this host.
		command = []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0/passwd" /etc/passwd && mount --bind "$0/group" /etc/group && exec "$@"`, dir}
	}
	command = append(command, bundle.Command(bundle.Dir)...)
	for _, arg := range args {
		command = append(command, replace.Replace(arg))
	}
	launch(t, name, dir, environment, command)
	return port
}

// launch runs a command in dir until the test ends, and logs its output if the test fails.
func launch(t *testing.T, name, dir string, environment, command []string) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	run := exec.CommandContext(ctx, command[0], command[1:]...)
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	run.Stdout, run.Stderr, run.Env, run.Dir = log, log, append(os.Environ(), environment...), dir
	run.Cancel, run.WaitDelay = func() error { return run.Process.Signal(os.Interrupt) }, 5*time.Second
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop()
		_ = run.Wait() // The test itself stopped the program.
		_ = log.Close()
		if text, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("%s wrote:\n%s", name, text)
		}
	})
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// checkOnce runs a check as a director does, and retries while the program starts.
func checkOnce(t *testing.T, port uint16, check v1alpha1.HealthCheck, server netip.AddrPort) (health.Feedback, error) {
	t.Helper()
	kind, params, err := health.Parse(&check)
	if err != nil {
		t.Fatal(err)
	}
	target := health.Target{Type: kind, Addr: netip.MustParseAddr("127.0.0.1"), Port: port, Params: params, Server: server}
	for began := time.Now(); ; {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		feedback, err := health.Standard()[kind].Check(ctx, target)
		cancel()
		if err == nil || !strings.Contains(err.Error(), "connection refused") || time.Since(began) > startupTimeout {
			return feedback, err
		}
		// Without a pause, a client socket soon gets the program's port as its source port, and the
		// program cannot bind it.
		if err := waiting.For(t.Context(), 100*time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
}

func wantOutcome(t *testing.T, err error, part string) {
	t.Helper()
	if (err == nil) != (part == "") || err != nil && !strings.Contains(err.Error(), part) {
		t.Errorf("error = %v, want %q", err, part)
	}
}

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), mode)); err != nil {
		t.Fatal(err)
	}
}

// certificate writes a self-signed certificate for www.example.com, and returns it as PEM.
func certificate(t *testing.T, dir string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "www.example.com"}, DNSNames: []string{"www.example.com"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}))
	write(t, filepath.Join(dir, "cert.pem"), text, 0o600)
	write(t, filepath.Join(dir, "key.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})), 0o600)
	return text
}

// nginxConfig serves pages over HTTP and HTTPS, and imitates a gRPC health service.
const nginxConfig = `daemon off;
user root;
error_log stderr;
pid {dir}/pid;
events {}
http {
  access_log off;
  client_body_temp_path {dir}/body;
  proxy_temp_path {dir}/proxy;
  fastcgi_temp_path {dir}/fastcgi;
  uwsgi_temp_path {dir}/uwsgi;
  scgi_temp_path {dir}/scgi;
  server {
    listen 127.0.0.1:{port} %s;
    ssl_certificate {dir}/cert.pem;
    ssl_certificate_key {dir}/key.pem;
    location / { return 200 "ready on $host"; }
    location /broken { return 503; }
    location /grpc.health.v1.Health/Check {
      root {dir};
      default_type application/grpc;
      add_trailer grpc-status 0;
      error_page 405 =200 $uri;
    }
  }
}
`

func nginx(t *testing.T, listen string) (port uint16, ca string) {
	dir := t.TempDir()
	ca = certificate(t, dir)
	// A message of grpc.health.v1: status 1, which is SERVING.
	write(t, filepath.Join(dir, "grpc.health.v1.Health/Check"), "\x00\x00\x00\x00\x02\x08\x01", 0o644)
	port = freePort(t)
	config := strings.NewReplacer("{port}", fmt.Sprint(port), "{dir}", dir).Replace(fmt.Sprintf(nginxConfig, listen))
	write(t, filepath.Join(dir, "nginx.conf"), config, 0o600)
	start(t, "nginx", "/usr/sbin/nginx", dir, nil, "-c", "{dir}/nginx.conf", "-p", "{dir}", "-e", "stderr")
	return port, ca
}

func TestNginx(t *testing.T) {
	plain, _ := nginx(t, "")
	secure, ca := nginx(t, "ssl")
	second, _ := nginx(t, "http2")
	page := func(path string) *v1alpha1.HTTPCheck {
		return &v1alpha1.HTTPCheck{Path: path, Host: "www.example.com", Body: &v1alpha1.HTTPBody{Contains: "ready on www.example.com"}}
	}
	for name, tc := range map[string]struct {
		port  uint16
		check v1alpha1.HealthCheck
		want  string
	}{
		"a page":                    {plain, v1alpha1.HealthCheck{Type: "HTTP", HTTP: page("/")}, ""},
		"a page that is broken":     {plain, v1alpha1.HealthCheck{Type: "HTTP", HTTP: page("/broken")}, "response status 503, expected 200-299"},
		"over TLS":                  {secure, v1alpha1.HealthCheck{Type: "HTTP", HTTP: page("/"), TLS: &v1alpha1.TLSCheck{CABundle: ca}}, ""},
		"another name":              {secure, v1alpha1.HealthCheck{Type: "HTTP", TLS: &v1alpha1.TLSCheck{CABundle: ca, ServerName: "a.example"}}, "certificate is not valid for a.example"},
		"plain check of a TLS port": {secure, v1alpha1.HealthCheck{Type: "HTTP"}, "response status 400"},
		"TLS check of a plain port": {plain, v1alpha1.HealthCheck{TLS: &v1alpha1.TLSCheck{}}, "response is not valid TLS"},
		"gRPC":                      {second, v1alpha1.HealthCheck{Type: "GRPC"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := checkOnce(t, tc.port, tc.check, netip.AddrPort{})
			wantOutcome(t, err, tc.want)
		})
	}
}

func TestDnsmasq(t *testing.T) {
	port := start(t, "dnsmasq-base", "/usr/sbin/dnsmasq", t.TempDir(), nil,
		"--keep-in-foreground", "--conf-file=/dev/null", "--user=", "--pid-file=", "--no-resolv", "--no-hosts", "--bind-interfaces",
		"--listen-address=127.0.0.1", "--port={port}", "--host-record=www.example.com,192.0.2.1")
	for name, want := range map[string]string{"www.example.com": "", "a.example": "DNS response code REFUSED, expected NOERROR"} {
		_, err := checkOnce(t, port, v1alpha1.HealthCheck{Type: "DNS", DNS: &v1alpha1.DNSCheck{Name: name, Type: "A"}}, netip.AddrPort{})
		wantOutcome(t, err, want)
	}
}

func TestExim(t *testing.T) {
	dir := t.TempDir()
	// It writes its log as its own user.
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o777)); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "passwd"), "root:x:0:0::/root:/bin/sh\nDebian-exim:x:65534:65534::/:/bin/false\n", 0o644)
	write(t, filepath.Join(dir, "group"), "root:x:0:\nDebian-exim:x:65534:\nmail:x:8:\n", 0o644)
	write(t, filepath.Join(dir, "exim.conf"), "spool_directory = "+dir+
		"/spool\nlog_file_path = "+dir+"/%slog\nprimary_hostname = mx.example\ntls_advertise_hosts =\n"+
		"daemon_smtp_ports = 25\n", 0o644) // The default is a name, and a minimal host has no /etc/services.
	port := start(t, "exim4-daemon-light", "/usr/sbin/exim4", dir, nil, "-bdf", "-C", "{dir}/exim.conf", "-oX", "127.0.0.1.{port}", "-oP", "{dir}/pid")
	_, err := checkOnce(t, port, v1alpha1.HealthCheck{Type: "SMTP"}, netip.AddrPort{})
	wantOutcome(t, err, "")
}

// smtpdScript gives OpenSMTPD its users and directories in a mount namespace. The program
// re-executes itself by name, so it runs from its package's tree.
const smtpdScript = `mount --bind passwd /etc/passwd && mount --bind group /etc/group &&
mount -t tmpfs -o mode=755 none /run && mount -t tmpfs -o mode=755 none /var/spool && mount -t tmpfs -o mode=755 none /var/lib &&
mkdir -p /var/lib/opensmtpd/empty && exec smtpd -d -f "$PWD/smtpd.conf"`

func TestOpenSMTPD(t *testing.T) {
	downloads, err := cache.Default()
	if err != nil {
		t.Fatal(err)
	}
	tree, err := machine.UnpackTree(t.Context(), downloads, "opensmtpd", os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	dir, open, closed := t.TempDir(), freePort(t), freePort(t)
	const home = "::/var/lib/opensmtpd/empty:/bin/false\n"
	write(t, filepath.Join(dir, "passwd"), "root:x:0:0::/root:/bin/sh\nopensmtpd:x:65533:65533"+home+"opensmtpq:x:65534:65534"+home, 0o644)
	write(t, filepath.Join(dir, "group"), "root:x:0:\nopensmtpd:x:65533:\nopensmtpq:x:65534:\n", 0o644)
	write(t, filepath.Join(dir, "smtpd.conf"), fmt.Sprintf(`filter busy phase connect match src 127.0.0.1 disconnect "421 too busy"
listen on 127.0.0.1 port %d hostname mx.example
listen on 127.0.0.1 port %d hostname mx.example filter busy
action keep maildir
match for local action keep
`, open, closed), 0o644)
	launch(t, "opensmtpd", dir, []string{"PATH=" + tree + "/usr/sbin:/usr/sbin:/usr/bin:/bin", "LD_LIBRARY_PATH=" + tree + "/usr/lib/x86_64-linux-gnu"},
		[]string{"unshare", "--mount", "--uts", "sh", "-c", "hostname localhost && " + smtpdScript})
	for port, want := range map[uint16]string{open: "", closed: "421"} {
		_, err := checkOnce(t, port, v1alpha1.HealthCheck{Type: "SMTP"}, netip.AddrPort{})
		wantOutcome(t, err, want)
	}
}

// The test runs scripts through the wrapper in the shipped sample.
func TestLegacyCheckScriptsRunUnchanged(t *testing.T) {
	text, err := os.ReadFile("../../config/samples/script-check.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var vs v1alpha1.VirtualServer
	var scripts corev1.ConfigMap
	documents := strings.Split(string(text), "\n---\n")
	if err := errors.Join(yaml.Unmarshal([]byte(documents[0]), &vs), yaml.Unmarshal([]byte(documents[1]), &scripts)); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write(t, filepath.Join(dir, "www/cgi-bin/check"), scripts.Data["answer"], 0o755)
	port := start(t, "busybox", "/bin/busybox", dir, []string{"SCRIPTS=" + dir}, "httpd", "-f", "-p", "127.0.0.1:{port}", "-h", "{dir}/www")
	for name, tc := range map[string]struct {
		script string
		server string
		want   health.Feedback
		fails  string
	}{
		"up":                    {"exit 0", "10.0.0.1:80", health.Feedback{}, ""},
		"down":                  {"exit 1", "10.0.0.1:80", health.Feedback{}, "response status 503"},
		"a weight":              {"exit 12", "10.0.0.1:80", health.Feedback{Weight: 10, HasWeight: true}, ""},
		"no new clients":        {"exit 2", "10.0.0.1:80", health.Feedback{Weight: 0, HasWeight: true}, ""},
		"server arguments":      {`test "$1 $2" = "10.0.0.1 80"`, "10.0.0.1:80", health.Feedback{}, ""},
		"IPv6 server arguments": {`test "$1 $2" = "fd00::1 443"`, "[fd00::1]:443", health.Feedback{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			write(t, filepath.Join(dir, "check.sh"), "#!/bin/sh\n"+tc.script+"\n", 0o755)
			got, err := checkOnce(t, port, vs.Spec.HealthChecks[0], netip.MustParseAddrPort(tc.server))
			wantOutcome(t, err, tc.fails)
			if got != tc.want {
				t.Errorf("feedback = %+v, want %+v", got, tc.want)
			}
		})
	}
}
