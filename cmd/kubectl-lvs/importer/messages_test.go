package importer_test

import (
	"fmt"
	"hash/crc32"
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

// object returns an object of MetalLB named b. An advertisement gets a name for each spec.
func object(kind, spec string) string {
	name := "b"
	if strings.HasSuffix(kind, "Advertisement") {
		name = fmt.Sprintf("b%x", crc32.ChecksumIEEE([]byte(spec)))
	}
	return fmt.Sprintf("---\napiVersion: metallb.io/v1beta1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", kind, name, spec)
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
	routed := addressPool + object("BGPAdvertisement", "")
	zone := func(name, pool string) string {
		return object("L2Advertisement", "ipAddressPools: ["+pool+"], nodeSelectors: [{matchLabels: {zone: "+name+"}}]")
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
		{"variable", object("IPAddressPool", `addresses: ["${FIRST}-${LAST}"]`), 1, `render.*kubectl get`},
		{"VRF", routed + object("BGPPeer", peer+"red"), 2, `BGPPeer b is not imported: it is in a VRF`},
		{"empty fields", routed + object("BGPPeer", peer+`"", interface: ""`), 0, `address: 10.0.0.1`},
		{"union", east + zone("west", "a"), 0, `In\s+values:\s+- east\s+- west`},
		{"unused advertisement", east + zone("west", "gone"), 0, `zone: east`},
		{"nodes by pool", east + zone("west", "b") + object("IPAddressPool", "addresses: [10.0.0.8/30]"), 2, `has one selector`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			expect(t, must(importertest.Import(tc.input)), tc.errors, tc.want)
		})
	}
}

func TestObjectsBesidePools(t *testing.T) {
	other := func(version, kind, spec string) string {
		return fmt.Sprintf("%s---\napiVersion: %s\nkind: %s\nspec: {%s}\n", addressPool, version, kind, spec)
	}
	overlay := "---\n" + strings.Replace(addressPool, "192.0.2.8", "10.0.0.8", 1)
	l2 := func(spec string) string {
		return "---\napiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: l2}\nspec: {" + spec + "}\n"
	}
	const onlyOverlay = `allow:\n  - addresses:\n    - 10.0.0.8/30\n    name: a\n    services: Automatic\n  nodeSelector`
	expectAll(t, map[string]importCase{
		"chart values":        {addressPool, 0, `warning: [^\n]*services.enabled=true and services.withoutClass=true`},
		"base and overlay":    {addressPool + overlay, 1, `f:1: error: [^\n]*differs from f:7.*` + onlyOverlay},
		"equal definitions":   {overlay + overlay, 0, onlyOverlay},
		"advertisement twice": {addressPool + l2("") + l2("interfaces: [eth1]"), 1, `L2Advertisement "l2".*name: eth1`},
		"old and new pool":    {overlay + configMap("address-pools: [{name: a, protocol: layer2, addresses: [10.0.1.8/30]}]"), 1, onlyOverlay},
		"overlap":             {addressPool + object("IPAddressPool", "addresses: [192.0.2.9-192.0.2.20]"), 0, `a and b overlap`},
		"alias twice": {
			addressPool + object("Community", `communities: [{name: c, value: "1:1"}, {name: c, value: "1:2"}]`),
			1, `two values`,
		},
		"class": {
			other("v1", "Pod", "containers: [{image: metallb/controller, args: [--lb-class=own]}]"), 0,
			`services.extraClasses={own} and services.withoutClass=false`,
		},
		"Cilium's pool":    {other("cilium.io/v2", "CiliumLoadBalancerIPPool", ""), 1, `add its addresses`},
		"kube-vip's chart": {other("helm.cattle.io/v1", "HelmChart", "chart: kube-vip"), 1, `installs kube-vip`},
		"MetalLB's chart":  {other("helm.cattle.io/v1", "HelmChart", "chart: metallb"), 0, `warning: HelmChart`},
	})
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

func TestSimilarMessagesAreGrouped(t *testing.T) {
	var input strings.Builder
	for i := range 50 {
		fmt.Fprintf(&input, "---\napiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: p%d}\nspec: {addresses: [10.0.%[1]d.8/29]}\n", i)
	}
	result := must(importertest.Import(input.String() + object("L2Advertisement", "")))
	const excess = "would exceed 32 entries; merge pools"
	grouped, all := strings.Join(result.Messages(), "\n"), strings.Join(result.AllMessages(), "\n")
	if strings.Count(grouped, excess) != 1 || !strings.Contains(grouped, "and 17 similar messages") || strings.Count(all, excess) != 18 {
		t.Errorf("want 18 errors in one line, got:\n%s\nand with all messages:\n%s", grouped, all)
	}
}

func TestDifferentExplanationsAreNotGrouped(t *testing.T) {
	result := importer.Result{Report: source.Report{}}
	for i := range 20 {
		result.Report.Warnf(source.Pos{Line: i}, "%s is not imported: %s", "keyword", fmt.Sprintf("reason %d", i))
	}
	if got := result.Messages(); len(got) != 20 {
		t.Errorf("got %q, want 20 lines", got)
	}
}
