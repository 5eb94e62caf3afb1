package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

func namedPool(name, spec string) string {
	return strings.Replace(object("IPAddressPool", spec), "name: b", "name: "+name, 1)
}

func metalLBController(args string) string {
	return "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {name: controller}\n" +
		"spec: {template: {spec: {containers: [{image: metallb/controller, args: [" + args + "]}]}}}\n"
}

func TestMigrationWarnings(t *testing.T) {
	const (
		gains         = "can gain"
		lacksWorkload = "lacks MetalLB's Deployment"
		private4      = "addresses: [198.51.100.10-198.51.100.13], autoAssign: false"
		private6      = "addresses: ['2001:db8:1::10/126'], autoAssign: false"
	)
	both := namedPool("lan", "addresses: [192.0.2.10-192.0.2.13, '2001:db8::10/126']")
	ranges := kubeVIP("svc_enable=true") + namedConfigMap("kubevip", "cidr-global: '10.0.0.16/28,2001:db8::10/126'")
	requesting := func(addrs, policy string) string {
		return loadBalancer("kube-vip.io/loadbalancerIPs: '"+addrs+"'", "ipFamilyPolicy: "+policy)
	}
	for name, tc := range map[string]struct{ input, want, unwanted string }{
		"IPv4 pool":             {input: both + namedPool("private", private4), want: "private has no IPv6 addresses, so its PreferDualStack Services can gain one from lan"},
		"IPv6 pool":             {input: both + namedPool("private", private6), want: "private has no IPv4 addresses"},
		"one family":            {input: addressPool + namedPool("private", private4), unwanted: gains},
		"no automatic pool":     {input: namedPool("four", private4) + namedPool("six", private6), unwanted: gains},
		"unadvertised pool":     {input: both + namedPool("private", private4) + object("L2Advertisement", "ipAddressPools: [private]"), unwanted: gains},
		"kube-vip, one address": {input: ranges + requesting("10.0.0.17", "PreferDualStack"), want: "has only 10.0.0.17, and can gain"},
		"kube-vip, both":        {input: ranges + requesting("10.0.0.17,2001:db8::11", "PreferDualStack"), unwanted: gains},
		"kube-vip, one family":  {input: ranges + requesting("10.0.0.17", "SingleStack"), unwanted: gains},
		"kube-vip, omitted family": {
			input: ranges + requesting("10.0.0.17,2001:db8::11", "PreferDualStack, loadBalancerSourceRanges: [10.0.0.0/8]"),
			want:  "2001:db8::11 will admit no client", unwanted: "10.0.0.17 will admit",
		},
		"kube-vip, all clients": {
			input:    ranges + requesting("10.0.0.17,2001:db8::11", "PreferDualStack, loadBalancerSourceRanges: [0.0.0.0/0]"),
			unwanted: "will admit",
		},
		"no Deployment": {input: addressPool + loadBalancer("", "loadBalancerClass: example.com/metallb"), want: lacksWorkload},
		"Deployment":    {input: addressPool + metalLBController(""), want: "withoutClass=true", unwanted: "Deployment"},
		"Deployment with class": {
			input: addressPool + metalLBController("--lb-class=example.com/metallb"),
			want:  "extraClasses={example.com/metallb} and services.withoutClass=false", unwanted: "Deployment",
		},
		"name with a dot": {input: namedPool("vlan.20", private4), want: "only with the annotation lvs-operator.io/range=vlan-20"},
		"split pool": {
			input: namedPool("team", private4+", serviceAllocation: {namespaces: [shop], namespaceSelectors: [{matchLabels: {team: red}}]}"),
			want:  "only with the annotation lvs-operator.io/range=team-2",
		},
		"name of another pool": {
			input: namedPool("vlan.20", private4+", serviceAllocation: {priority: 1}") + namedPool("vlan-20", private6),
			want:  "vlan.20 needs an entry named vlan-20-2", unwanted: "vlan-20 needs",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := strings.Join(must(importertest.Import(tc.input)).Messages(), "\n")
			if !strings.Contains(got, tc.want) || tc.unwanted != "" && strings.Contains(got, tc.unwanted) {
				t.Errorf("want %q without %q, got:\n%s", tc.want, tc.unwanted, got)
			}
		})
	}
}

// The largest tested cluster has 1,000 Services. Each has the size of one that kubectl apply has created.
func TestServicesOfLargestCluster(t *testing.T) {
	const services = 1000
	var list strings.Builder
	list.WriteString(kubeVIP("svc_enable=true") + "---\napiVersion: v1\nkind: List\nitems:\n")
	for i := range services {
		fmt.Fprintf(&list, `- apiVersion: v1
  kind: Service
  metadata:
    name: web
    namespace: team-%d
    annotations: {kubectl.kubernetes.io/last-applied-configuration: %s}
  spec: {type: LoadBalancer}
  status: {loadBalancer: {ingress: [{ip: 10.0.%d.%d}]}}
`, i, strings.Repeat("x", 3000), i/250, 1+i%250)
	}
	result, err := importertest.Import(list.String())
	if err != nil {
		t.Fatal(err)
	}
	granted := 0
	for _, rule := range result.Pool.Spec.Allow {
		granted += len(rule.Addresses)
	}
	if granted != services || result.Report.Count(source.Error) > 0 {
		t.Errorf("%d addresses are granted, want %d; the messages are %q", granted, services, result.Messages())
	}
}
