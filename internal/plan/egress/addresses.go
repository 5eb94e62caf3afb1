package egress

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Runtime is the last list of the container runtime. A Pod's status gets an address only after its containers and their
// postStart hooks have started, and keeps it after the address has been released.
type Runtime struct {
	// Sandboxes are the ready ones.
	Sandboxes []Sandbox
	// Current is false while the runtime is unavailable.
	Current bool
}

// Sandbox is the network namespace of a pod.
type Sandbox struct {
	Pod  types.UID
	Name types.NamespacedName
	// Addresses is empty if they could not be read.
	Addresses []netip.Addr
}

// MayLackAddressOf reports whether a pod can have an address although the list shows none.
func (r Runtime) MayLackAddressOf(pod types.UID) bool {
	isUnread := func(s Sandbox) bool { return s.Pod == pod && len(s.Addresses) == 0 }
	return !r.Current || slices.ContainsFunc(r.Sandboxes, isUnread)
}

// addressesOf returns the current addresses of a pod.
func (r Runtime) addressesOf(pod plan.Pod) []netip.Addr {
	if !r.Current && len(pod.Addresses) > 0 {
		return pod.Addresses
	}
	for _, s := range r.Sandboxes {
		// The sandbox of a static pod has another UID than its Pod.
		isMirror := s.Name == pod.Name && intersect(s.Addresses, pod.Addresses)
		switch {
		case s.Pod != pod.UID && !isMirror:
		case len(s.Addresses) == 0:
			return pod.Addresses
		default:
			return s.Addresses
		}
	}
	return nil
}

// Resolved is a Node with the addresses of its pods.
type Resolved struct {
	// Rules has no GateUntil.
	Rules netstate.Egress
	// Awaited are the selected pods that may get an address at any moment.
	Awaited []types.UID
	// Changing means that a pod is about to get or release an address.
	Changing bool
}

// Resolve finds the addresses of the node's pods. An address that several pods seem to have gets no VIP.
func (n Node) Resolve(runtime Runtime) Resolved {
	if len(n.Rules.Sources) == 0 {
		return Resolved{}
	}
	r := Resolved{Rules: n.Rules}
	r.Rules.Pods = map[netip.Addr]netip.Addr{}
	r.Rules.Finishing = map[netip.Addr]netip.Addr{}
	pods := slices.DeleteFunc(slices.Clone(n.pods), func(pod plan.Pod) bool { return pod.Finished || pod.HostNetwork })
	holders := map[netip.Addr]int{}
	for i := range pods {
		pods[i].Addresses = runtime.addressesOf(pods[i])
		for _, addr := range pods[i].Addresses {
			holders[addr]++
		}
	}
	for _, pod := range pods {
		addresses := slices.DeleteFunc(slices.Clone(pod.Addresses), func(addr netip.Addr) bool { return holders[addr] > 1 })
		r.Rules.Known = append(r.Rules.Known, addresses...)
		r.Changing = r.Changing || pod.Terminating || len(addresses) == 0
		if len(n.vips[pod.UID]) > 0 && len(addresses) == 0 && !pod.Terminating {
			r.Awaited = append(r.Awaited, pod.UID)
		}
		n.assign(r.Rules.Pods, addresses, n.vips[pod.UID])
		n.assign(r.Rules.Finishing, addresses, n.finishing[pod.UID])
	}
	if runtime.Current {
		for _, s := range runtime.Sandboxes {
			r.Rules.Known = append(r.Rules.Known, s.Addresses...) // The agent may not have received the Pod yet.
		}
	}
	slices.SortFunc(r.Rules.Known, netip.Addr.Compare)
	r.Rules.Known = slices.Compact(r.Rules.Known)
	return r
}

// assign maps a pod's addresses to the VIPs of their families.
func (n Node) assign(to map[netip.Addr]netip.Addr, addresses, vips []netip.Addr) {
	for _, vip := range vips {
		if addr := ofFamily(addresses, vip); n.Rules.PodNetworks.Contains(addr) {
			to[addr] = vip
		}
	}
}
