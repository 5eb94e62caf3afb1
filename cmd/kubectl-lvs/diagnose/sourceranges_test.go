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

func TestExcludedClients(t *testing.T) {
	denies := func(clients v1alpha1.AddressRange) change {
		return func(s *site) { s.vs.Spec.DeniedSources = []v1alpha1.AddressRange{"203.0.113.1", clients} }
	}
	admitsOthers := func(s *site) { s.vs.Spec.SourceRanges = []v1alpha1.AddressRange{"10.0.0.0/8"} }
	declared := func(s *site) {
		s.vs.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: "deniedSources"}
	}
	ciliumDenies := func(s *site) {
		s.service.Annotations = map[string]string{"service.cilium.io/src-ranges-policy": "deny"}
	}
	client := fromClient("198.51.100.7")
	wantResults(t, []siteCase{
		{
			name:      "a denial precedes the source ranges",
			changes:   []change{denies("198.51.100.0/24"), admitsOthers, client},
			wantCause: CauseClientNotAllowed,
			wantText:  "the entry 198.51.100.0/24 of deniedSources",
		},
		{
			name:      "a Service declares the denial",
			changes:   []change{ofService, declared, overIPv6, denies("2001:db8:1::/48"), fromClient("2001:db8:1::7")},
			wantCause: CauseClientNotAllowed,
			wantText:  "lvs-operator.io/balancing kubectl -n shop edit service web",
		},
		{
			name:      "a client is not added to Cilium's deny list",
			changes:   []change{ofService, ciliumDenies, admitsOthers, client},
			wantCause: CauseClientNotAllowed,
			wantText:  "deny list kubectl -n shop edit service web",
		},
		{name: "no client is named", changes: []change{denies("198.51.100.7")}, wantStatus: OK, wantText: "deniedSources excludes some"},
		{name: "another client is denied", changes: []change{denies("198.51.100.8"), client}, wantStatus: OK},
		{name: "a director is never denied", changes: []change{denies("192.0.2.0/24"), fromClient("192.0.2.22")}, wantStatus: OK},
	})
}
