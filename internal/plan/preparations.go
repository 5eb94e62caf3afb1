package plan

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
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
	admitter, pods := s.Admitter(), indexPods(s.Pods)
	vips := map[types.UID][]netip.Addr{}
	for _, obj := range admission.OldestFirst(s.VirtualServers) {
		accepted, _ := admitter.Admit(obj)
		add := func(pod *Pod, ports [][]endpointslice.Port) {
			vips[pod.UID] = append(vips[pod.UID], s.neededVIPs(admitter, accepted, pod, ports)...)
		}
		selection, _ := parsed.SelectionOf(&obj.Spec) // An invalid podSelector selects nothing.
		for _, pod := range pods.byNamespace[obj.Namespace] {
			if selection.Selects(pod.Labels) {
				add(pod, nil)
			}
		}
		if selection.Service == "" {
			continue
		}
		for _, e := range s.Endpoints[types.NamespacedName{Namespace: obj.Namespace, Name: selection.Service}] {
			if pod, isPod := pods.podOf(&e, obj.Namespace); isPod {
				add(pod, [][]endpointslice.Port{e.Ports})
			}
		}
	}
	for uid, list := range vips {
		slices.SortFunc(list, netip.Addr.Compare)
		vips[uid] = slices.Compact(list)
	}
	return vips
}

// neededVIPs returns the VIPs of the families in which directors reach the pod by direct routing.
// vs is nil for a rejected VirtualServer.
func (s *Snapshot) neededVIPs(
	admitter *admission.Admitter, vs *parsed.VirtualServer, pod *Pod, ports [][]endpointslice.Port,
) (vips []netip.Addr) {
	if vs == nil || vs.Proxied() || admitter.DirectorOf(netip.Addr{}, pod.placement()) != "" {
		return nil // The cluster proxy needs no VIP on the pod, and a director already has it.
	}
	// With automatic method selection, the decision has to wait for the pod's address.
	if len(pod.Addresses) == 0 && (vs.Method == v1alpha1.ForwardingMethodDR || len(s.Networks) == 0 && vs.Method == "") {
		return vs.Addresses
	}
	for _, addr := range pod.Addresses {
		method := s.methodForPod(vs, pod, addr, ports)
		if !method.KeepsVIP || admitter.DirectorOf(addr, pod.placement()) != "" || admitter.CheckPod(addr, pod.placement(), vs, method) != nil {
			continue
		}
		for _, vip := range vs.Addresses {
			if vip.BitLen() == addr.BitLen() {
				vips = append(vips, vip)
			}
		}
	}
	return vips
}
