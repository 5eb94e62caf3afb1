package importer_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// expect checks the number of errors, and that the description of a result matches a pattern.
func expect(t *testing.T, result importer.Result, errors int, pattern string) {
	t.Helper()
	got := describe(t, result)
	if result.Report.Count(source.Error) != errors || !regexp.MustCompile("(?s)"+pattern).MatchString(got) {
		t.Errorf("want %d errors and %q, got:\n%.4000s", errors, pattern, got)
	}
}

func manifest(kind, spec string) string {
	return fmt.Sprintf("---\napiVersion: metallb.io/v1beta1\nkind: %s\nmetadata: {name: b}\nspec: {%s}\n", kind, spec)
}

func configMap(config string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\ndata: {config: %q}\n", config)
}

func TestSeverities(t *testing.T) {
	const (
		rule     = "-A -t 192.0.2.1:25 -p\n-a -t 192.0.2.1:25 -r 10.0.0.5"
		peer     = "myASN: 65001, peerASN: 65002, peerAddress: 10.0.0.1, vrf: "
		twoSyncs = "vrrp_instance z { lvs_sync_daemon_interface bond0 }\nvrrp_instance a { lvs_sync_daemon_interface bond1 }\n"
	)
	one := server(5, "")
	routed := addressPool + manifest("BGPAdvertisement", "")
	zone := func(name, pool string) string {
		return manifest("L2Advertisement", "ipAddressPools: ["+pool+"], nodeSelectors: [{matchLabels: {zone: "+name+"}}]")
	}
	east := addressPool + zone("east", "a")
	for _, tc := range []struct {
		name, input string
		errors      int
		want        string
	}{
		{"other ports", web(one), 0, `f:1: warning: the VIP stops answering`},
		{"first sync interface", twoSyncs + web(one), 0, `f:2: warning: [^\n]*bond1.*name: bond0`},
		{"default persistence", rule, 0, `timeout: 6m0s`},
		{"port mapping", rule + ":2525 -m", 0, `host's own address.*is a director, choose other nodes`},
		{"no port mapping", rule + " -m", 0, `forwardingMethod to DR`},
		{"Markdown", web(`\# a { \# b`, one+` \#c {`), 0, `f:4: warning: [^\n]*Markdown[^\n]*comment\n-A`},
		{"escaped regex", web(server(5, "HTTP_GET { url { path /\nregex \\#up } }")), 0, `matches: '#up'`},
		{"no effect", "static_routes { }\n" + web("ops", server(5, "uthreshold 0")), 0, `note: static_routes.*note: ops.*note: uthreshold`},
		{"local sorry server", web(one, "sorry_server 127.0.0.1 80"), 1, `clients get no fallback`},
		{"old pool", configMap("address-pools: [{name: lan, protocol: layer2, addresses: [10.0.0.8/30]}]"), 0, `10.0.0.8/30.*name: lan.*Automatic`},
		{"old manual pool", configMap("address-pools: [{protocol: layer2, auto-assign: false, addresses: [10.0.0.8/30]}]"), 0, `OnRequest`},
		{"old BGP", configMap("peers: [{}]\naddress-pools: [{protocol: bgp}]"), 2, `configmaptocrs`},
		{"other ConfigMap", addressPool + configMap("a: b"), 0, `note: ConfigMap`},
		{"variable", manifest("IPAddressPool", `addresses: ["${FIRST}-${LAST}"]`), 1, `render.*kubectl get`},
		{"VRF", routed + manifest("BGPPeer", peer+"red"), 2, `BGPPeer b is not imported: it is in a VRF`},
		{"empty fields", routed + manifest("BGPPeer", peer+`"", interface: ""`), 0, `address: 10.0.0.1`},
		{"union", east + zone("west", "a"), 0, `In\s+values:\s+- east\s+- west`},
		{"unused advertisement", east + zone("west", "gone"), 0, `zone: east`},
		{"nodes by pool", east + zone("west", "b") + manifest("IPAddressPool", "addresses: [10.0.0.8/30]"), 2, `has one selector`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			expect(t, must(importertest.Import(tc.input)), tc.errors, tc.want)
		})
	}
}

func TestScatteredServers(t *testing.T) {
	var rules strings.Builder
	for port := 1; port <= 21; port++ {
		fmt.Fprintf(&rules, "-A -u 192.0.2.1:%d\n", port)
		for host := range 100 {
			fmt.Fprintf(&rules, "-a -u 192.0.2.1:%d -r 10.0.%[1]d.%d\n", port, 2*host+1)
		}
	}
	expect(t, must(importertest.Import(rules.String())), 1, `and 15 more\).*error: spec.allow.*- 10.0.1.1-10.0.1.3\n`)
}

func FuzzLegacyConfigMap(f *testing.F) {
	f.Add(configMap("address-pools: [{name: lan, protocol: layer2, addresses: [10.0.0.8/30]}]"))
	fuzz(f)
}
