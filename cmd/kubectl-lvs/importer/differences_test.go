package importer_test

import (
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
)

func TestChecksAndWeightsThatBehaveDifferently(t *testing.T) {
	const (
		persistence = "pool.ipvs.persistenceAtZeroWeight to Keep"
		sorry       = "set drain.timeout to 0s"
		body        = "set http.body.matches"
		unreachable = "onUnreachable: Fail"
		// The import must not change the pool's setting.
		poolSetting = "persistenceAtZeroWeight:"
	)
	keepalived := func(port, settings, serverPort, check string) string {
		return "virtual_server 192.0.2.1 " + port + " {\nprotocol TCP\nlb_kind NAT\n" + settings +
			"\nreal_server 192.0.2.5 " + serverPort + " {\n" + check + "\n}\n}\n"
	}
	udp := func(settings, check string) string { return keepalived("514", "protocol UDP\n"+settings, "514", check) }
	ldirectord := func(port string, lines ...string) string {
		return "virtual=192.0.2.1:" + port + "\n\treal=192.0.2.5 gate\n\t" + strings.Join(lines, "\n\t")
	}
	floating := func(script string) string {
		return "vrrp_script s {\nscript \"" + script + "\"\n}\nvrrp_instance a {\nvirtual_ipaddress { 192.0.2.9 }\ntrack_script { s }\n}\n"
	}
	for name, tc := range map[string]struct{ input, want string }{
		"persistence":                 {keepalived("80", "persistence_timeout 60", "80", ""), persistence},
		"ldirectord's persistence":    {ldirectord("80", "checktype=connect", "persistent=60"), persistence},
		"ipvsadm's persistence":       {"-A -t 192.0.2.1:25 -p\n-a -t 192.0.2.1:25 -r 192.0.2.5", persistence},
		"sorry server":                {keepalived("80", "sorry_server 192.0.2.7 80", "80", ""), sorry},
		"fallback":                    {ldirectord("80", "checktype=connect", "fallback=192.0.2.7 gate"), sorry},
		"sorry server for UDP":        {udp("sorry_server 192.0.2.7 514", ""), ""},
		"status of a page":            {keepalived("80", "", "80", "HTTP_GET { url { path / } }"), body},
		"content of a page":           {keepalived("80", "", "80", "HTTP_GET { url { path /\nregex up\n} }"), ""},
		"ldirectord's page":           {ldirectord("80"), body},
		"HEAD request":                {ldirectord("80", "httpmethod=HEAD"), ""},
		"script that requests a page": {floating("curl -f http://127.0.0.1/"), body},
		"UDP check":                   {udp("", "UDP_CHECK { }"), unreachable},
		"short UDP check":             {udp("", "UDP_CHECK { connect_timeout 3 }"), unreachable},
		"UDP check with a reply":      {udp("", "UDP_CHECK {\nconnect_timeout 3\nrequire_reply\n}"), ""},
		"ldirectord's UDP check":      {ldirectord("514", "protocol=udp", "checktype=connect"), unreachable},
	} {
		t.Run(name, func(t *testing.T) {
			got := describe(t, must(importertest.Import(tc.input)))
			for _, text := range []string{persistence, sorry, body, unreachable, poolSetting} {
				if want := strings.Contains(tc.want, text); strings.Contains(got, text) != want {
					t.Errorf("want %q present = %t, got:\n%s", text, want, got)
				}
			}
		})
	}
}
