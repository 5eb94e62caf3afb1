// Package cilium knows what the settings of the network plugin Cilium mean for connections that nodes give
// to their pods.
package cilium

import "k8s.io/apimachinery/pkg/types"

// Config is the ConfigMap by which Cilium is set up, wherever it is installed as its chart says.
var Config = types.NamespacedName{Namespace: "kube-system", Name: "cilium-config"}

// Bypasses says why Cilium sends pods' answers past the node's connection tracking, by its
// settings; empty if it does not. With BPF host routing, which it uses where it replaces kube-proxy and masquerades
// by BPF or not at all, they leave from the pod's own address.
func Bypasses(settings map[string]string) string {
	inBPF := settings["enable-bpf-masquerade"] == "true" || settings["enable-ipv4-masquerade"] == "false"
	switch {
	case settings["install-no-conntrack-iptables-rules"] == "true":
		return "Cilium leaves the connections of pods untracked, so their answers would not come from the VIP; " +
			"set installNoConntrackIptablesRules=false in its chart"
	case ReplacesProxy(settings) && inBPF && settings["enable-host-legacy-routing"] != "true":
		return "Cilium routes past the node's connection tracking, so the answers of pods would not come from the VIP; " +
			"set bpf.hostLegacyRouting=true in its chart"
	default:
		return ""
	}
}

// ReplacesProxy says whether Cilium serves Services in kube-proxy's place. It takes their packets before
// netfilter and IPVS see them.
func ReplacesProxy(settings map[string]string) bool {
	return settings["kube-proxy-replacement"] == "true" || settings["kube-proxy-replacement"] == "strict"
}
