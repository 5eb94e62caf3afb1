package service

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// maxExternalIPs is how many entries of spec.externalIPs the manager reads. A Gateway can have as many addresses.
const maxExternalIPs = 16

// firstExternalIPs returns a copy of the entries that the manager reads.
func firstExternalIPs(service *corev1.Service) []string {
	all := service.Spec.ExternalIPs
	return slices.Clone(all[:min(len(all), maxExternalIPs)])
}

// externalIPs returns the addresses in spec.externalIPs. The Service may be nil.
func externalIPs(service *corev1.Service) []netip.Addr {
	if service == nil {
		return nil
	}
	var addrs []netip.Addr
	for _, text := range firstExternalIPs(service) {
		addrs = append(addrs, parseList(text)...)
	}
	return addrs
}

// externalIPProblems warns if clients bypass a restriction on an address that is also an external IP. kube-proxy
// handles such an address whatever its ipMode, and applies no source ranges to it.
func (view *serviceView) externalIPProblems() []ipam.Problem {
	for _, addr := range externalIPs(view.service) {
		if vs := view.servers[addr]; vs != nil && len(vs.Spec.HealthChecks)+len(vs.Spec.SourceRanges)+len(vs.Spec.DeniedSources) > 0 {
			return []ipam.Problem{warningf("health checks, source ranges and denied sources do not apply to clients of %s inside the cluster, "+
				"because kube-proxy handles spec.externalIPs; request the address with the annotation lvs-operator.io/addresses instead", addr)}
		}
	}
	return nil
}
