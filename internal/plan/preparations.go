package plan

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Preparations returns the sorted VIPs that each pod needs on its loopback interface for direct
// routing: those of its IP family, from every accepted VirtualServer that selects it or uses its
// Service. A pod without an address gets both families.
//
// Unready pods are included because readiness may depend on the VIP, and terminating pods because
// they still have connections. Finished and unselected pods are omitted. A selected pod that needs
// no VIP has an empty list. The snapshot's Key, Source, Prepared and Reach are ignored.
func Preparations(s Snapshot) map[types.UID][]netip.Addr {
	p := preparer{
		snapshot: &s,
		admitter: s.admitter(),
		pods:     indexPods(s.Pods),
		vips:     map[types.UID][]netip.Addr{},
	}
	for _, vs := range admission.OldestFirst(s.VirtualServers) {
		if accepted, refused := p.admitter.Admit(vs); refused == nil {
			p.addSelection(vs.Namespace, &accepted.Selection, accepted)
			continue
		}
		// An invalid podSelector selects nothing.
		selected, _ := parsed.SelectionOf(&vs.Spec)
		p.addSelection(vs.Namespace, &selected, nil)
	}
	for uid, vips := range p.vips {
		slices.SortFunc(vips, netip.Addr.Compare)
		p.vips[uid] = slices.Compact(vips)
	}
	return p.vips
}

// preparer collects the result of Preparations.
type preparer struct {
	snapshot *Snapshot
	admitter *admission.Admitter
	pods     podIndex
	vips     map[types.UID][]netip.Addr
}

// addSelection adds the selected pods. accepted is nil for a rejected VirtualServer.
func (p *preparer) addSelection(namespace string, of *parsed.Selection, accepted *parsed.VirtualServer) {
	for _, pod := range p.pods.byNamespace[namespace] {
		if of.Selects(pod.Labels) {
			p.addPod(pod, accepted, nil)
		}
	}
	if of.Service == "" {
		return
	}
	for _, e := range p.snapshot.Endpoints[types.NamespacedName{Namespace: namespace, Name: of.Service}] {
		if pod, isPod := p.pods.podOf(&e, namespace); isPod {
			p.addPod(pod, accepted, [][]EndpointPort{e.Ports})
		}
	}
}

// addPod adds the VIPs that the pod needs for one VirtualServer.
func (p *preparer) addPod(pod *Pod, accepted *parsed.VirtualServer, ports [][]EndpointPort) {
	vips := p.vips[pod.UID]
	if accepted != nil {
		for _, vip := range accepted.Addresses {
			if p.needsVIP(pod, vip, accepted, ports) {
				vips = append(vips, vip)
			}
		}
	}
	p.vips[pod.UID] = vips
}

// needsVIP reports whether the pod has, or may still get, an address of the VIP's family that
// directors reach by direct routing.
func (p *preparer) needsVIP(pod *Pod, vip netip.Addr, accepted *parsed.VirtualServer, ports [][]EndpointPort) bool {
	if accepted.Proxied() || p.admitter.DirectorOf(netip.Addr{}, pod.placement()) != "" {
		return false // The cluster proxy needs no VIP on the pod, and a director already has it.
	}
	if len(pod.Addresses) == 0 {
		// With automatic method selection, the decision has to wait for the pod's address.
		return accepted.Method == v1alpha1.ForwardingMethodDR || len(p.snapshot.Segment) == 0 && accepted.Method == ""
	}
	return slices.ContainsFunc(pod.Addresses, func(addr netip.Addr) bool {
		method := p.snapshot.methodForPod(accepted, pod, addr, ports)
		return method.KeepsVIP && addr.BitLen() == vip.BitLen() && p.admitter.DirectorOf(addr, pod.placement()) == "" &&
			p.admitter.CheckPod(addr, pod.placement(), accepted, method) == nil
	})
}
