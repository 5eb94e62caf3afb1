// Package multus reads the secondary interfaces of a pod from the annotation that Multus and similar plugins write, and
// decides which clients the pod would answer on them. Start with Bypasses.
package multus

import (
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Annotation lists a pod's interfaces. Tenants can write it too, but it affects only connections to that pod.
const Annotation = "k8s.v1.cni.cncf.io/network-status"

const (
	// maxBytes is the size of the longest annotation that is read. An entry takes about 200 bytes, or 500 with SR-IOV.
	maxBytes = 32 << 10
	// maxAddresses is the number of secondary addresses that are read.
	maxAddresses = 32
)

// entry is an interface in the annotation.
type entry struct {
	IPs []string `json:"ips"`
	// Default marks the interface on the pod network.
	Default bool `json:"default,omitempty"`
	// Gateway has the next hops of the interface's default routes. Multus 3 calls it DefaultRoute.
	Gateway      []string `json:"gateway,omitempty"`
	DefaultRoute []string `json:"default-route,omitempty"`
}

// address is an address of a secondary interface.
type address struct {
	addr netip.Addr
	// hasGateway means that the interface has a default route of the address's family.
	hasGateway bool
}

// parse returns nothing for an invalid annotation, and skips invalid addresses.
func parse(annotation string) (addresses []address) {
	var entries []entry
	if annotation == "" || len(annotation) > maxBytes || json.Unmarshal([]byte(annotation), &entries) != nil {
		return nil
	}
	for i := range entries {
		e := &entries[i]
		for _, text := range e.IPs {
			addr, err := netip.ParseAddr(text)
			if err == nil && !e.Default && len(addresses) < maxAddresses {
				addr = addr.Unmap().WithZone("")
				addresses = append(addresses, address{addr, e.hasGatewayFor(addr)})
			}
		}
	}
	return addresses
}

func (e *entry) hasGatewayFor(addr netip.Addr) bool {
	return slices.ContainsFunc(slices.Concat(e.Gateway, e.DefaultRoute), func(text string) bool {
		gateway, err := netip.ParseAddr(text)
		// Multus writes "<nil>" for a default route that uses the gateway of the address, so its family is unknown.
		return err != nil || gateway.Unmap().Is4() == addr.Is4()
	})
}

// Trim returns an annotation of bounded size that has the same meaning, or "" if the pod has no secondary address.
func Trim(annotation string) string {
	var entries []entry
	for _, a := range parse(annotation) {
		e := entry{IPs: []string{a.addr.String()}}
		if a.hasGateway {
			e.Gateway = e.IPs // Only its family matters.
		}
		entries = append(entries, e)
	}
	trimmed, err := json.Marshal(entries)
	if err != nil || len(entries) == 0 {
		return ""
	}
	return string(trimmed)
}

// Node is the node of a pod.
type Node struct {
	// Networks are those of its interfaces. The annotation has no prefix lengths, so only these networks are known.
	Networks []netip.Prefix
	// SourceFor returns the address with which the node masquerades connections to a pod, or the zero Addr.
	SourceFor func(pod netip.Addr) netip.Addr
}

// Bypasses returns the clients that a pod would answer on a secondary interface, if they connect to its address on the
// pod network. The result is sorted.
func Bypasses(annotation string, pod netip.Addr, node Node) (bypasses []netstate.Bypass) {
	hasGateway := false
	for _, a := range parse(annotation) {
		for _, network := range node.Networks {
			if a.addr.Is4() != pod.Is4() || !network.Contains(a.addr) || network.Contains(pod) {
				continue
			}
			hasGateway = hasGateway || a.hasGateway
			bypasses = append(bypasses, netstate.Bypass{Pod: pod, Clients: network.Masked()})
		}
	}
	if len(bypasses) == 0 {
		return nil
	}
	// If the node's end of the pod's link has no address, as with Calico, masquerading takes one of another interface. The pod
	// may answer that on its secondary interface too, and a macvlan interface cannot reach its own node. The pod's default route
	// usually leads to the node, even if that interface adds a second one, so an address that no network contains works.
	source := node.SourceFor(pod)
	if slices.ContainsFunc(bypasses, func(b netstate.Bypass) bool { return b.Clients.Contains(source) }) {
		for i := range bypasses {
			bypasses[i].Source = netstate.DeliveryAddress(source)
		}
	}
	if hasGateway {
		bypasses[0].Clients = netip.PrefixFrom(pod, 0).Masked()
		return bypasses[:1]
	}
	slices.SortFunc(bypasses, netstate.Bypass.Compare)
	return slices.Compact(bypasses)
}
