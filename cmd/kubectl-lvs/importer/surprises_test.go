package importer_test

import (
	"os"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
)

// The file has the names of kube-vip's variables, flags and annotations at its commit bee5cfe.
func TestEverySettingOfKubeVIPIsKnown(t *testing.T) {
	isUnknown := func(name string) bool {
		const features = controlPlane + "svc_enable=true "
		input := kubeVIP(features + name + "=false")
		if strings.HasPrefix(name, "--") {
			input = strings.Replace(kubeVIP(features), "[manager]", "[manager, "+name+"=false]", 1)
		} else if strings.Contains(name, "/") {
			input = kubeVIP(features) + loadBalancer(name+": x", "")
		}
		return strings.Contains(strings.Join(must(importertest.Import(input)).Messages(), "\n"), "does not know")
	}
	for name := range strings.FieldsSeq(string(must(os.ReadFile("testdata/kube-vip-settings.txt")))) {
		if isUnknown(name) {
			t.Errorf("the import does not know %s", name)
		}
	}
	for _, name := range []string{"bgp_future", "--future", "kube-vip.io/future"} {
		if !isUnknown(name) {
			t.Errorf("%s is not reported", name)
		}
	}
}

func TestDifferencesAreReported(t *testing.T) {
	const (
		bgp     = "bgp_enable=true bgp_peers=10.0.0.1:64512"
		request = "kube-vip.io/loadbalancerIPs: "
		speaker = "---\n{apiVersion: v1, kind: Pod, spec: {containers: [{image: metallb/speaker, args: [--lb-class, own, --future]}]}}"
		web     = "virtual_server 203.0.113.1 80 {\nlb_kind DR\nlb_algo rr\nprotocol TCP\nreal_server 10.0.0.5 80 {\n}\n}\n"
	)
	instance := func(name, settings string) string {
		return "vrrp_instance " + name + " {\ninterface eth1\n" + settings + "\n}\n"
	}
	first := instance("a", "virtual_ipaddress { 203.0.113.1 }")
	services := kubeVIP("svc_enable=true")
	expectAll(t, map[string]importCase{
		"ARP for the API server's VIP": {kubeVIP(controlPlane + bgp), 0, `announce: Both`},
		"ARP for Services":             {kubeVIP("svc_enable=true "+bgp) + namedConfigMap("kubevip", globalRange), 0, `announce: Both`},
		"a VLAN":                       {services + loadBalancer(request+"10.0.0.2, kube-vip.io/serviceVLAN: eth0.30", ""), 1, `creates this`},
		"two addresses":                {services + loadBalancer(request+"'10.0.0.2,10.0.0.3'", ""), 1, `one address of each family`},
		"MetalLB's spreading":          {addressPool + object("L2Advertisement", ""), 0, `warning: MetalLB spreads`},
		"MetalLB's flags":              {addressPool + speaker, 0, `extraClasses={own}.*warning: future is not`},
		"MetalLB's annotations":        {addressPool + loadBalancer("metallb.io/future: x", ""), 0, `warning: metallb.io/future`},
		"another network":              {first + web, 0, `set pool.interface to eth1`},
		"two active directors":         {first + instance("b", "priority 150") + web, 0, `give no node the label vrrp-priority`},
		"a promotion":                  {instance("a", "notify_master /promote") + web, 1, `nothing tells a host`},
	})
}
