// Package cilium knows what the settings of the network plugin Cilium mean for connections that nodes give
// to their pods.
package cilium

// Keys in Cilium's ConfigMap. A new key must also be added to trimConfig.
const (
	bpfMasquerade    = "enable-bpf-masquerade"
	ipv4Masquerade   = "enable-ipv4-masquerade"
	noConntrack      = "install-no-conntrack-iptables-rules"
	legacyRouting    = "enable-host-legacy-routing"
	proxyReplacement = "kube-proxy-replacement"
)

// Bypasses says why Cilium sends pods' answers past the node's connection tracking, by its
// settings; empty if it does not. With BPF host routing, which it uses where it replaces kube-proxy and masquerades
// by BPF or not at all, they leave from the pod's own address.
func Bypasses(settings map[string]string) string {
	inBPF := settings[bpfMasquerade] == "true" || settings[ipv4Masquerade] == "false"
	switch {
	case settings[noConntrack] == "true":
		return "Cilium leaves the connections of pods untracked, so their answers would not come from the VIP; " +
			"set installNoConntrackIptablesRules=false in its chart"
	case ReplacesProxy(settings) && inBPF && settings[legacyRouting] != "true":
		return "Cilium routes past the node's connection tracking, so the answers of pods would not come from the VIP; " +
			"set bpf.hostLegacyRouting=true in its chart"
	default:
		return ""
	}
}

// ReplacesProxy says whether Cilium serves Services in kube-proxy's place. It takes their packets before
// netfilter and IPVS see them.
func ReplacesProxy(settings map[string]string) bool {
	return settings[proxyReplacement] == "true" || settings[proxyReplacement] == "strict"
}
