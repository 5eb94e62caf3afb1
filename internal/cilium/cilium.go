// Package cilium detects settings of the Cilium network plugin that affect how nodes forward
// traffic to pods. Settings reads the configuration, and Bypasses and ReplacesProxy interpret it.
package cilium

// Keys in Cilium's ConfigMap. A new key must also be added to trimConfig.
const (
	bpfMasquerade    = "enable-bpf-masquerade"
	ipv4Masquerade   = "enable-ipv4-masquerade"
	noConntrack      = "install-no-conntrack-iptables-rules"
	legacyRouting    = "enable-host-legacy-routing"
	proxyReplacement = "kube-proxy-replacement"
)

// Bypasses explains why the replies of pods bypass the node's connection tracking, or returns "" if
// they do not. Cilium uses BPF host routing when it replaces kube-proxy and masquerades in BPF or
// not at all. Replies then leave with the pod's address as their source.
func Bypasses(settings map[string]string) string {
	inBPF := settings[bpfMasquerade] == "true" || settings[ipv4Masquerade] == "false"
	switch {
	case settings[noConntrack] == "true":
		return "Cilium disables connection tracking for pods, so their replies would not come from the VIP; " +
			"set installNoConntrackIptablesRules=false in its chart"
	case ReplacesProxy(settings) && inBPF && settings[legacyRouting] != "true":
		return "Cilium's BPF host routing bypasses connection tracking, so the replies of pods would not come from the VIP; " +
			"set bpf.hostLegacyRouting=true in its chart"
	default:
		return ""
	}
}

// ReplacesProxy reports whether Cilium replaces kube-proxy. It then handles the packets of Services
// before netfilter and IPVS see them.
func ReplacesProxy(settings map[string]string) bool {
	return settings[proxyReplacement] == "true" || settings[proxyReplacement] == "strict"
}
