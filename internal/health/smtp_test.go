package health

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// mailServer sends a greeting, replies to each command with hello, and records the EHLO name.
func mailServer(t *testing.T, greeting, hello string) (address string, names <-chan string) {
	t.Helper()
	l := listen(t)
	introduced := make(chan string, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		_, _ = fmt.Fprint(conn, greeting)
		lines := bufio.NewScanner(conn)
		for lines.Scan() {
			if name, isHello := strings.CutPrefix(lines.Text(), "EHLO "); isHello {
				introduced <- name
			}
			_, _ = fmt.Fprint(conn, hello)
		}
	}()
	return l.Addr().String(), introduced
}

func TestSMTPCheck(t *testing.T) {
	const greeting, hello = "220 mx.example ESMTP\r\n", "250-mx.example\r\n250 SIZE 1000\r\n"
	for name, tc := range map[string]struct{ greeting, hello, want string }{
		"a server":            {greeting, hello, ""},
		"a busy server":       {"421 4.3.2 Too busy\r\n", "", `SMTP reply 421 "4.3.2 Too busy"`},
		"a rejected EHLO":     {greeting, "550 Go away\r\n", `SMTP reply 550 "Go away"`},
		"another protocol":    {"+OK POP3 ready\r\n", "", "response is not valid SMTP"},
		"an endless greeting": {"220-" + strings.Repeat("x", 2*maxSMTPBytes), "", "connection closed without an SMTP greeting"},
	} {
		t.Run(name, func(t *testing.T) {
			address, _ := mailServer(t, tc.greeting, tc.hello)
			wantOutcome(t, checkOnce(t, address, v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckSMTP}), tc.want)
		})
	}
	t.Run("a name", func(t *testing.T) {
		address, names := mailServer(t, greeting, hello)
		check := v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckSMTP, SMTP: &v1alpha1.SMTPCheck{HelloName: "lb.example"}}
		wantOutcome(t, checkOnce(t, address, check), "")
		if name := <-names; name != "lb.example" {
			t.Errorf("EHLO name = %q, want lb.example", name)
		}
	})
}
