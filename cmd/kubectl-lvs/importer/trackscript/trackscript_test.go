package trackscript

import (
	"fmt"
	"testing"
)

var plain = []struct{ command, want string }{
	{"/usr/bin/curl -sfkm2 https://localhost:6443/livez -o /dev/null", "127.0.0.1 6443 2s  /livez 200-399 TLS"},
	{"curl 10.0.0.5 >/dev/null 2>&1", "10.0.0.5 80 0s  / 200-599"},
	{"wget -q --spider --timeout=3 'http://[::1]/a?b&c'", "::1 80 3s HEAD /a?b&c 200-399"},
	{"sh -c 'nc -zw 1 localhost 25 || exit 1'", "127.0.0.1 25 1s"},
	{"nc -z localhost 22>/dev/null", "127.0.0.1 22 0s"},
	{"timeout 0.5 /bin/bash -c '</dev/tcp/127.0.0.1/5432'", "127.0.0.1 5432 500ms"},
}

func TestPlainCommands(t *testing.T) {
	for _, tc := range plain {
		p, ok := Parse(tc.command)
		got := fmt.Sprint(p.Target, p.Check.Port, p.Check.Timeout.Duration)
		if h := p.Check.HTTP; h != nil {
			got += fmt.Sprintf(" %s %s %s", h.Method, h.Path, &h.Statuses[0])
		}
		if p.Check.TLS != nil {
			got += " TLS"
		}
		if !ok || got != tc.want {
			t.Errorf("%s: got %q, %t, want %q", tc.command, got, ok, tc.want)
		}
	}
}

func TestOtherCommands(t *testing.T) {
	for _, command := range []string{
		"", "killall -0 nginx", "/etc/check.sh localhost 80", "curl localhost | grep ok", "curl localhost/;true",
		"curl localhost || exit 0", "curl -L localhost", "curl a:b@localhost", "curl localhost/$X", "curl localhost -m",
		"curl ftp://localhost:21", "curl example.org", "nc localhost 80", "nc -zu localhost 53", "nc -z localhost 80-90",
	} {
		if p, ok := Parse(command); ok {
			t.Errorf("%q became %+v", command, p)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, tc := range plain {
		f.Add(tc.command)
	}
	f.Fuzz(func(t *testing.T, command string) {
		if p, ok := Parse(command); ok && (!p.Target.IsValid() || p.Check.Port < 1) {
			t.Errorf("got %+v", p)
		}
		if _, ok := Parse(command + ";true"); ok {
			t.Error("a second command is accepted")
		}
	})
}
