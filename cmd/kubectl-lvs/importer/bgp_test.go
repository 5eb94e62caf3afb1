package importer_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
)

func router(n int, label string) string {
	spec := fmt.Sprintf("myASN: 6500%d, peerASN: 64512, peerAddress: 10.0.%[1]d.1, nodeSelectors: [{matchLabels: {%s}}]", n, label)
	return strings.Replace(object("BGPPeer", spec), "name: b", fmt.Sprint("name: r", n), 1)
}

func TestBGPPolicy(t *testing.T) {
	routes := func(spec string) string { return object("BGPAdvertisement", spec) }
	base := addressPool + router(1, "") + router(2, "")
	second := object("IPAddressPool", `addresses: ["2001:db8::/120"]`)
	dualStack := object("BGPPeer", "myASN: 1, peerASN: 2, peerAddress: 10.0.9.1, dualStackAddressFamily: true")
	racks := func(key string) string { return addressPool + routes("") + router(1, key+": a") + router(2, key+": b") }
	for name, tc := range map[string]struct {
		input  string
		errors int
		want   string
	}{
		"both":                {base + routes("") + object("L2Advertisement", ""), 0, `localASN: 65002\s+name: r2\s+nodeSelector: {}\s+withdraw: WhenUnavailable`},
		"L2 pool":             {base + second + routes("ipAddressPools: [a]") + object("L2Advertisement", "ipAddressPools: [b]"), 0, `/30\s+announce: BGP.*/120\s+announce: L2`},
		"restricted":          {base + second + routes("peers: [r2]") + routes("ipAddressPools: [b]"), 0, `/30\s+announce: BGP\s+peers:\s+- r2\s+- addresses`},
		"missing peer":        {base + second + routes("peers: [gone]") + routes("ipAddressPools: [b]"), 1, `/30\s+announce: L2`},
		"communities add up":  {base + routes(`communities: ["1:1"]`) + routes(`communities: ["1:2"]`), 0, `1:1.*1:2`},
		"communities by peer": {base + routes("") + routes(`peers: [r1], communities: ["1:2"]`), 1, `differ`},
		"only an aggregate":   {base + second + routes("aggregationLengthV6: 120"), 0, `b will also receive host routes.*ipv6PrefixLength: 120.*no-advertise`},
		"two lengths":         {base + routes("aggregationLength: 30") + routes("aggregationLength: 31"), 1, `one aggregation length`},
		"invalid length":      {base + routes("") + routes("aggregationLength: 7"), 1, `8 to 32`},
		"IPv6 without a peer": {
			base + second + routes(""),
			0, `warning: no peer receives the IPv6 range 2001:db8::/120[^\n]*peers\[\].families`,
		},
		"IPv6 peer excluded": {
			base + second + dualStack + routes("peers: [r1]") + routes("ipAddressPools: [a]"),
			0, `no peer receives the IPv6`,
		},
		"dual-stack peer": {base + second + dualStack + routes(""), 0, `^([^\n]*(hold time|chart values|Deployment|can gain)[^\n]*\n)*apiVersion`},
		"racks":           {racks("rack"), 0, `warning: bgp.rackLabel.*rackLabel: rack`},
		"graceful restart": {
			addressPool + routes("") + object("BGPPeer", "myASN: 1, peerASN: 2, peerAddress: 10.0.9.1, enableGracefulRestart: true"),
			0, `warning: graceful restart is not imported[^\n]*bgp.peers\[\].gracefulRestart.*peers:\s+- address: 10.0.9.1\s+asn: 2\s+name: b\s+ranges`,
		},
		"peers by node": {racks("kubernetes.io/hostname"), 0, `warning: [^\n]*set bgp.rackLabel`},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, must(importertest.Import(tc.input)), tc.errors, tc.want)
		})
	}
}

func TestTooManyCommunities(t *testing.T) {
	var communities []string
	for i := range 17 {
		communities = append(communities, fmt.Sprintf(`"1:%d"`, i))
	}
	routes := object("BGPAdvertisement", "communities: ["+strings.Join(communities, ", ")+"]")
	expect(t, must(importertest.Import(addressPool+router(1, "")+routes)), 1, `only 16 communities`)
}

func TestOtherFilesGainRoutes(t *testing.T) {
	files := fstest.MapFS{
		"metallb":    {Data: []byte(addressPool + object("BGPAdvertisement", "") + router(1, ""))},
		"keepalived": {Data: []byte(web(server(5, "")))},
	}
	result := must(importer.Import([]string{"metallb", "keepalived"}, importertest.Options(files)))
	expect(t, result, 0, `keepalived:1: warning: the other input's BGP peers`)
}
