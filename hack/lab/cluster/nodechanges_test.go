package cluster

import (
	"slices"
	"strings"
	"testing"
)

func TestNodesMasqueradeAndStartInIPTablesMode(t *testing.T) {
	config := defaults()
	lab := &Lab{config: config}
	for _, n := range config.Nodes() {
		var setup []string
		for _, command := range lab.setup(n) {
			setup = append(setup, strings.Join(command, " "))
		}
		if !slices.ContainsFunc(setup, func(c string) bool { return strings.HasSuffix(c, "-s "+clusterCIDR+" ! -d 224.0.0.0/4 -j MASQUERADE") }) {
			t.Errorf("%s does not masquerade its pods", n.Name)
		}
		files, err := lab.overlay(n, &credentials{})
		if err != nil || strings.TrimSpace(string(files[proxyModeFile])) != ProxyIPTables {
			t.Errorf("kube-proxy of %s starts in mode %q, %v", n.Name, files[proxyModeFile], err)
		}
	}
}

func TestInvalidProxyModeAndFirewallNode(t *testing.T) {
	lab := &Lab{config: defaults()}
	if err := lab.RestartProxy(t.Context(), "director1", "userspace"); err == nil || !strings.Contains(err.Error(), "ipvs") {
		t.Errorf("RestartProxy(userspace) = %v, want a list of valid modes", err)
	}
	if err := lab.Firewall(t.Context(), "nobody", UFW); err == nil {
		t.Error("Firewall() succeeded for an unknown node")
	}
}
