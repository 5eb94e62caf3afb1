package diagnose

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestOmittedFamily(t *testing.T) {
	admits := func(clients v1alpha1.AddressRange) change {
		return func(s *site) { s.vs.Spec.SourceRanges = []v1alpha1.AddressRange{clients} }
	}
	leftToProxy := func(s *site) {
		for _, port := range s.ports {
			port.Proxied = true
		}
	}
	wantResults(t, []siteCase{
		{
			name:      "IPv6 is closed",
			changes:   []change{ofService, overIPv6, admits("ff02::1")},
			wantCause: CauseClientNotAllowed,
			wantText:  "no IPv6 network",
		},
		{
			name:      "the closed address is not blamed on kube-proxy",
			changes:   []change{ofService, leftToProxy, admits("224.0.0.1"), standbyGetsNoReply},
			wantCause: CauseClientNotAllowed,
			wantText:  "no IPv4 network",
		},
		{
			name:       "a single client is admitted",
			changes:    []change{ofService, admits("198.51.100.7")},
			wantStatus: OK,
			wantText:   "only some clients",
		},
	})
}
