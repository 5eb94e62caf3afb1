package keepalived

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

var update = flag.Bool("update", false, "rewrite the tables of the page")

func TestReference(t *testing.T) {
	const (
		page   = "../../../../docs/reference/keepalived.md"
		marker = "<!-- The rest is generated: go test ./cmd/kubectl-lvs/importer/keepalived -update -->\n"
	)
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	want, _, _ := strings.Cut(string(text), marker)
	want += marker + table("Virtual servers", "VirtualServer `spec`", serverKeywords) +
		table("Health checks", "[`healthChecks`](../guides/health-checks.md) entry", checkKeywords) +
		table("VRRP", "DirectorPool `spec`", vrrpKeywords) +
		table("Notifications", "[Webhook or metrics](#notification-scripts)", notificationKeywords) +
		table("Global settings", "DirectorPool `spec`", globalKeywords)
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := cmp.Diff(want, string(text)); diff != "" {
		t.Errorf("the page is out of date; run this test with -update (-want +got):\n%s", diff)
	}
}

// table omits notes, which require nothing of the reader.
func table(title, column string, entries []keyword) string {
	text := fmt.Sprintf("\n### %s\n\n| keepalived.conf | %s |\n|---|---|\n", title, column)
	entries = slices.DeleteFunc(slices.Clone(entries), func(k keyword) bool { return k.severity == source.Note })
	label := map[source.Severity]string{source.Error: "Error: ", source.Warning: "Warning: "}
	var names []string
	for i, k := range entries {
		names = append(names, strings.Fields(k.names)...)
		if i+1 == len(entries) || entries[i+1].text != k.text || entries[i+1].severity != k.severity {
			text, names = text+fmt.Sprintf("| `%s` | %s%s |\n", strings.Join(names, "`, `"), label[k.severity], k.text), nil
		}
	}
	return text
}

// TestKeywords puts each keyword into each block that accepts it, and checks that the import treats
// it as the table, and therefore the page, says.
func TestKeywords(t *testing.T) {
	const (
		service = "virtual_server 192.0.2.1 80 { sorry_server 192.0.2.3\nreal_server 192.0.2.2 { } "
		server  = service + "real_server 192.0.2.4 { "
	)
	for in, prefix := range map[scope]string{
		top: "virtual_server group 1 { real_server 192.0.2.2 { } }", globalDefs: "global_defs {", vrrpInstance: "vrrp_instance a {",
		syncGroup: "vrrp_sync_group a {", virtualServer: service, realServer: server, plainCheck: server + "TCP_CHECK {",
		httpCheck: server + "SSL_GET { url { path / }", httpURL: server + "HTTP_GET { url { path /\nregex a",
		smtpCheck: server + "SMTP_CHECK {", dnsCheck: server + "DNS_CHECK {", udpCheck: server + "UDP_CHECK {",
	} {
		for _, k := range keywords {
			if k.in&in == 0 {
				continue
			}
			for name := range strings.FieldsSeq(strings.ReplaceAll(k.names, "*", "x")) {
				report := source.Report{}
				if _, err := Read(source.File{Text: prefix + "\n" + name + " 1"}, nil, &source.Loader{}, report); err != nil {
					t.Fatal(err)
				}
				got := fmt.Sprint(report.Sorted())
				reported := strings.Contains(got, fmt.Sprintf("%s: %s is not imported: %s", k.severity, k.subject(name), k.text))
				if reported == (k.severity == imported) || strings.Contains(got, "has no effect here") || strings.Contains(got, `does not know "`) {
					t.Errorf("%s after %q: want the severity %q, got %s", name, prefix, k.severity, got)
				}
			}
		}
	}
}
