package cilium

import (
	"strings"
	"testing"
)

func TestBypasses(t *testing.T) {
	for name, tc := range map[string]struct {
		settings map[string]string
		want     string
	}{
		"no Cilium":                    {},
		"with kube-proxy":              {settings: map[string]string{"kube-proxy-replacement": "false", "enable-bpf-masquerade": "true"}},
		"iptables masquerading":        {settings: map[string]string{"kube-proxy-replacement": "true"}},
		"BPF host routing":             {settings: map[string]string{"kube-proxy-replacement": "true", "enable-bpf-masquerade": "true"}, want: "bpf.hostLegacyRouting=true"},
		"BPF host routing, old values": {settings: map[string]string{"kube-proxy-replacement": "strict", "enable-ipv4-masquerade": "false"}, want: "bpf.hostLegacyRouting=true"},
		"legacy host routing":          {settings: map[string]string{"kube-proxy-replacement": "true", "enable-bpf-masquerade": "true", "enable-host-legacy-routing": "true"}},
		"pods are untracked":           {settings: map[string]string{"install-no-conntrack-iptables-rules": "true"}, want: "installNoConntrackIptablesRules=false"},
	} {
		if got := Bypasses(tc.settings); got == "" != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
