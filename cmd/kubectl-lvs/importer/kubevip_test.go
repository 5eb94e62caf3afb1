package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
)

// kubeVIP returns a static pod with variables of the form NAME=VALUE. The first is on line 10.
func kubeVIP(env string) string {
	text := "---\napiVersion: v1\nkind: Pod\nmetadata: {name: kube-vip}\nspec:\n" +
		"  containers:\n  - image: kube-vip:v1\n    args: [manager]\n    env:\n"
	for variable := range strings.FieldsSeq(env) {
		name, value, _ := strings.Cut(variable, "=")
		text += fmt.Sprintf("    - {name: %s, value: %q}\n", name, value)
	}
	return text
}

func namedConfigMap(name, data string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {%s}\n", name, data)
}

func loadBalancer(annotations, spec string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Service\nmetadata: {name: s, annotations: {%s}}\nspec: {type: LoadBalancer, %s}\n",
		annotations, spec)
}

type importCase struct {
	input  string
	errors int
	want   string
}

func expectAll(t *testing.T, cases map[string]importCase) {
	t.Helper()
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			expect(t, must(importertest.Import(tc.input)), tc.errors, tc.want)
		})
	}
}

const (
	controlPlane = "cp_enable=true address=10.0.0.9 "
	globalRange  = "range-global: 10.0.0.20-10.0.0.29"
)

func TestKubeVIPWorkloads(t *testing.T) {
	const onlyVIP = `\ncontrolPlane:\n  address: 10.0.0.9\n$`
	pod, ranges := kubeVIP(controlPlane), namedConfigMap("kubevip", globalRange)
	withArgs := func(env, args string) string { return strings.Replace(kubeVIP(env), "[manager]", "["+args+"]", 1) }
	fromConfigMap := kubeVIP("cp_enable=true") + "    envFrom: [{configMapRef: {name: env}}]\n"
	reference := kubeVIP("cp_enable=true") + "    - {name: address, valueFrom: {configMapKeyRef: {name: env, key: vip}}}\n"
	expectAll(t, map[string]importCase{
		"both features": {
			kubeVIP(controlPlane+"svc_enable=true") + ranges, 0,
			`warning: keep kube-vip [^\n]*controlPlane.address=10.0.0.9 and range=10.0.0.20-10.0.0.29.*` +
				`\nrange:\n- 10.0.0.20-10.0.0.29\n.*Class: true`,
		},
		"pods of three nodes":  {pod + pod + pod, 0, `RKE2's 9345.*` + onlyVIP},
		"pods that differ":     {pod + kubeVIP("cp_enable=true address=10.0.0.8"), 1, `differs from f:11.*` + onlyVIP},
		"old variable":         {kubeVIP("cp_enable=1 vip_address=10.0.0.9"), 0, onlyVIP},
		"old command":          {withArgs("vip_address=10.0.0.9", "start"), 0, onlyVIP},
		"flags":                {withArgs("", "--controlplane, manager, --address, 10.0.0.9"), 0, onlyVIP},
		"variable beats flag":  {withArgs(controlPlane, "manager, --address=10.0.0.1"), 0, onlyVIP},
		"shell":                {withArgs(controlPlane, "sh, -c, kube-vip manager --services"), 1, `shell command`},
		"envFrom":              {fromConfigMap + namedConfigMap("env", "address: 10.0.0.9"), 0, onlyVIP},
		"missing envFrom":      {fromConfigMap, 2, `envFrom is not imported`},
		"reference":            {reference + namedConfigMap("env", "vip: 10.0.0.9"), 0, onlyVIP},
		"missing reference":    {reference, 1, `f:11: error: address [^\n]*configMapKeyRef`},
		"repeated key":         {pod + "    - {name: a, value: b, value: c}\n", 1, `line 12: mapping key "value" already defined`},
		"host name":            {kubeVIP("cp_enable=true address=api.example"), 1, `fixed IP address`},
		"variable":             {kubeVIP("cp_enable=true address=${VIP}"), 1, `render the manifest`},
		"two addresses":        {kubeVIP("cp_enable=true address=10.0.0.9,2001:db8::9"), 1, `takes one address.*` + onlyVIP},
		"another port":         {kubeVIP(controlPlane + "lb_enable=true lb_port=8443"), 1, `from 8443 to 6443`},
		"no feature":           {kubeVIP("address=10.0.0.9"), 1, `neither cp_enable nor svc_enable`},
		"invalid switch":       {kubeVIP(controlPlane + "svc_enable=yes"), 1, `neither true nor false`},
		"unsupported mode":     {kubeVIP(controlPlane + "vip_wireguard=true vip_routingtable=false"), 1, `error: vip_wireguard`},
		"unknown setting":      {kubeVIP(controlPlane + "future=1"), 0, `f:12: warning: future`},
		"Services, no ranges":  {kubeVIP(controlPlane + "svc_enable=true"), 1, `f:12: error: [^\n]*--range`},
		"only its class":       {kubeVIP("svc_enable=true lb_class_only=true lb_class_name=own") + ranges, 0, `- own\n  withoutClass: false`},
		"strict class":         {kubeVIP("svc_enable=true lb_class_legacy_handling=false") + ranges, 0, `withoutClass: false`},
		"beside MetalLB":       {addressPool + pod, 1, `controlPlane.address=10.0.0.9.*error: [^\n]*--output values.*kind: DirectorPool`},
		"name that both use":   {strings.Replace(addressPool, "name: a", "name: services", 1) + ranges, 0, `renamed.*lvs-operator.io/range=services-2.*name: services-2`},
		"embedded in a string": {addressPool + namedConfigMap("files", fmt.Sprintf("pod: %q", pod)), 1, `embeds`},
	})
}

func TestKubeVIPRanges(t *testing.T) {
	pod := kubeVIP("svc_enable=true")
	with := func(data string) string { return pod + namedConfigMap("kubevip", data) }
	fixed := loadBalancer("", "loadBalancerIP: 10.0.0.21")
	provider := strings.Replace(kubeVIP("KUBEVIP_CONFIG_MAP=ips"), "kube-vip:v1", "kube-vip-cloud-provider:v1", 1)
	expectAll(t, map[string]importCase{
		"only the ConfigMap": {namedConfigMap("kubevip", globalRange), 0, `assuming.*withoutClass: true`},
		"namespace":          {with(globalRange + ", range-shop: 10.0.1.1-10.0.1.5"), 0, `NotIn\s+values:\s+- shop.*10.0.1.5\s+name: shop`},
		"hidden range": {
			with("cidr-global: 10.0.0.8/30, range-shop: 10.0.1.1-10.0.1.5"),
			0, `uses cidr-global.*\nrange:\n- 10.0.0.8/30\ns`,
		},
		"host bits":           {with("cidr-global: 10.0.0.220/29"), 0, `- 10.0.0.216/29\n`},
		"DHCP":                {with(globalRange + ", cidr-shop: 0.0.0.0/32"), 1, `DHCP`},
		"reversed":            {with(`range-global: "10.0.0.9-10.0.0.1,10.0.1.1-10.0.1.5"`), 1, `range=10.0.1.1-10.0.1.5.*ascending`},
		"sharing":             {with(globalRange + ", allow-share-global: true"), 0, `warning: allow-share-global`},
		"defined twice":       {with("range-global: 10.0.1.1-10.0.1.5") + namedConfigMap("kubevip", globalRange), 1, `\nrange:\n- 10.0.0.20`},
		"unrelated ConfigMap": {with(globalRange) + namedConfigMap("vpc", "cidr-block: 10.0.0.0/8"), 0, `if ConfigMap "vpc".*\nrange:`},
		"renamed ConfigMap":   {pod + provider + namedConfigMap("ips", globalRange), 0, `\nrange:`},
		"Service in range":    {with(globalRange) + fixed, 0, `replaces lists such as pool.allow.\nrange:`},
		"Service outside": {
			with(globalRange) + loadBalancer("kube-vip.io/loadbalancerIPs: 10.0.0.53", "loadBalancerIP: 10.0.0.21"), 0,
			`- 10.0.0.53\s+name: requested.*- default\s+services: OnRequest`,
		},
		"Service with status": {pod + loadBalancer("", "") + "status: {loadBalancer: {ingress: [{ip: 10.0.0.53}]}}", 0, `- 10.0.0.53\n`},
		"Service of others":   {pod + loadBalancer("", "loadBalancerClass: other, loadBalancerIP: 10.0.0.53"), 1, `--range`},
		"Service on the VIP": {
			kubeVIP(controlPlane) + with(globalRange) + loadBalancer("", "loadBalancerIP: 10.0.0.9"),
			1, `can share the API`,
		},
		"shared address": {with(globalRange) + fixed + strings.Replace(fixed, "name: s", "namespace: n", 1), 0, `share 10.0.0.21`},
		"JSON on one line": {
			`{"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "cilium.io/v2", "kind": "CiliumLoadBalancerIPPool"}, ` +
				`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kubevip"}, "data": {"cidr-global": "10.0.0.8/30"}}]}`,
			1, `error: Cilium.*\nrange:`,
		},
		"Service without pool": {pod + loadBalancer("", "loadBalancerIP: 0.0.0.0"), 2, `DHCP`},
	})
}

func TestKubeVIPWithBGP(t *testing.T) {
	routed := func(env string) string { return kubeVIP(controlPlane + "bgp_enable=true " + env) }
	services := kubeVIP("svc_enable=true bgp_enable=true bgp_peers=10.0.0.1:1") + namedConfigMap("kubevip", globalRange)
	expectAll(t, map[string]importCase{
		"defaults":       {routed("bgp_peeraddress=10.0.0.1"), 0, `localASN: 65000.*asn: 65000.*announce: Both\n$`},
		"no peer":        {routed("annotation=metal"), 2, `no valid peer`},
		"invalid peer":   {routed("bgp_peers=10.0.0.1:1,unnumbered:eth0,10.0.0.2:x"), 2, `entry 2.*entry 3`},
		"other family":   {routed("bgp_peers=[2001:db8::1]:1"), 0, `no peer receives the IPv4 range.*address: 2001:db8::1`},
		"peers by node":  {routed("bgp_peers=10.0.0.1:1") + routed("bgp_peers=10.0.1.1:1"), 1, `differ from the first`},
		"mode by VIP":    {kubeVIP(controlPlane) + services, 0, `10.0.0.9\s+announce: L2.*29\s+announce: Both\s+withdraw: WhenUnavailable`},
		"beside MetalLB": {addressPool + object("BGPAdvertisement", "") + router(1, "") + services, 1, `peers are not imported`},
	})
}

func FuzzKubeVIP(f *testing.F) {
	f.Add(kubeVIP(controlPlane+"svc_enable=true") + namedConfigMap("kubevip", globalRange) + loadBalancer("", "loadBalancerIP: 10.0.0.5"))
	fuzz(f, "kube-vip", "kube-vip-bgp")
}

func TestKubeVIPEgress(t *testing.T) {
	const pods = "egress_podcidr=10.244.0.0/16"
	with := func(env, annotations string) string {
		return kubeVIP("svc_enable=true "+env) + namedConfigMap("kubevip", globalRange) +
			loadBalancer(`kube-vip.io/egress: "true", `+annotations, "loadBalancerIP: 10.0.0.21")
	}
	expectAll(t, map[string]importCase{
		"plain": {
			with(pods, ""), 0,
			`-n default annotate service s lvs-operator.io/egress='true'.*- 10.0.0.21\n +egress: Allowed.*default.*podNetworks:\n +- 10.244.0.0/16`,
		},
		"networks": {
			with(pods, `kube-vip.io/egress-allowed-networks: "192.0.2.9/24, 1.1.1.1", kube-vip.io/egress-denied-networks: 192.0.2.0/28`), 0,
			`='{"destinations":\["192.0.2.0/24","1.1.1.1/32"\],"except":\["192.0.2.0/28"\]}'`,
		},
		"BGP": {
			with(pods+" bgp_enable=true bgp_as=65000 bgp_peers=10.0.0.1:65001::false", ""), 0,
			`ranges:\n +- addresses:\n +- 10.0.0.21\n +announce: Both\n +withdraw: Never`,
		},
		"a mistake":          {with(pods, `kube-vip.io/egress-denied-networks: "x'"`), 1, `"x'" is not a network`},
		"ports":              {with(pods, `kube-vip.io/egress-destination-ports: "udp:5060"`), 1, `applies to all ports`},
		"no pod network":     {with("", ""), 1, `pool.egress.podNetworks`},
		"no address":         {strings.Replace(with(pods, ""), "loadBalancerIP: 10.0.0.21", "", 1), 1, `has no address`},
		"a name for a shell": {strings.Replace(with(pods, ""), "name: s,", "name: s;id,", 1), 1, `name or namespace is invalid`},
	})
}
