package lasthop

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// writer queues one transaction on the table.
type writer struct {
	conn *nftables.Conn
	// sets counts the sets of services that the transaction creates.
	sets uint32
}

// nextSetID returns an ID that no other set of the transaction has.
func (w *writer) nextSetID() uint32 {
	w.sets++
	return firstServiceSetID + w.sets
}

// build queues the whole table in place of the existing one. Clients with session affinity keep
// their pods.
func (w *writer) build(want netstate.LastHop, noReset bool, missing nft.Modules) error {
	clients := readAffinity(w.conn, want)
	w.conn.AddTable(podsTable())
	w.conn.DelTable(podsTable())
	w.conn.AddTable(podsTable())
	layout := layout(noReset)
	layout.OmitUnsupported(missing)
	if err := layout.Queue(w.conn); err != nil {
		return err
	}
	if err := w.change(netstate.LastHop{}, want); err != nil {
		return err
	}
	return clients.restore(w.conn)
}

// change queues the difference between two states. Only services that differ are written.
func (w *writer) change(have, want netstate.LastHop) error {
	outgoing, incoming := difference(have, want), difference(want, have)
	if needed := len(want.Returning) > 0; needed != (len(have.Returning) > 0) {
		if err := replyMarking(needed).Queue(w.conn); err != nil {
			return err
		}
	}
	for service, backends := range incoming.Services {
		if err := w.writeService(service, backends); err != nil {
			return err
		}
	}
	if err := w.changeElements(setElements(outgoing), setElements(incoming), want); err != nil {
		return err
	}
	// The kernel deletes a chain or a set only after everything that refers to it.
	for service, before := range outgoing.Services {
		after, stays := want.Services[service]
		if !stays {
			w.deleteChain(serviceChain(service))
		}
		if before.Diverted && !after.Diverted {
			w.deleteChain(divertChain(service))
		}
		w.deleteAffinity(service, before, after)
	}
	return nil
}

// changeElements queues the changes to the fixed sets. Services share VIPs and pods, so an element
// is removed only if no service needs it.
func (w *writer) changeElements(remove, add map[string]map[string]nftables.SetElement, want netstate.LastHop) error {
	var desired map[string]map[string]nftables.SetElement
	for _, s := range fixedSets() {
		name := s.Set.Name
		removed := subtract(remove[name], add[name])
		if len(removed) > 0 && desired == nil {
			desired = setElements(want)
		}
		removed = slices.DeleteFunc(removed, func(e nftables.SetElement) bool {
			_, needed := desired[name][string(e.Key)+string(e.Val)]
			return needed
		})
		if err := nft.QueueElements(w.conn, s.Set, removed, subtract(add[name], remove[name])); err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) deleteChain(chain *nftables.Chain) {
	w.conn.FlushChain(chain)
	w.conn.DelChain(chain)
}

// difference returns the parts of one that are missing or different in other.
func difference(one, other netstate.LastHop) netstate.LastHop {
	part := netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}, Tunneled: map[netip.Addr]uint16{},
	}
	for vip, size := range one.Tunneled {
		if other.Tunneled[vip] != size {
			part.Tunneled[vip] = size
		}
	}
	for _, link := range one.Returning {
		if !slices.Contains(other.Returning, link) {
			part.Returning = append(part.Returning, link)
		}
	}
	for _, pod := range one.Bridged {
		if !slices.Contains(other.Bridged, pod) {
			part.Bridged = append(part.Bridged, pod)
		}
	}
	for service := range one.Delivered {
		if _, both := other.Delivered[service]; !both {
			part.Delivered[service] = netstate.Present{}
		}
	}
	for service, backends := range one.Services {
		if also, both := other.Services[service]; !both || !also.Equal(backends) {
			part.Services[service] = backends
		}
	}
	return part
}

// setElements returns the elements of the fixed sets, indexed by set name and then by key and
// value.
func setElements(of netstate.LastHop) map[string]map[string]nftables.SetElement {
	all := map[string]map[string]nftables.SetElement{}
	add := func(to *nftables.Set, element nftables.SetElement) {
		if all[to.Name] == nil {
			all[to.Name] = map[string]nftables.SetElement{}
		}
		all[to.Name][string(element.Key)+string(element.Val)] = element
	}
	for _, link := range of.Returning {
		add(returningSet(), nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	for vip, size := range of.Tunneled {
		add(mssMap(nft.FamilyOf(vip)), nftables.SetElement{Key: vip.AsSlice(), Val: binaryutil.BigEndian.PutUint16(size)})
	}
	for _, pod := range of.Bridged {
		add(bridgedSet(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice()})
	}
	for service := range of.Delivered {
		f := nft.FamilyOf(service.Key.Addr)
		add(vipSet(f), nftables.SetElement{Key: service.Key.Addr.AsSlice()})
		add(deliveredSet(f), nftables.SetElement{Key: serviceElement(service)})
	}
	for service, backends := range of.Services {
		f := nft.FamilyOf(service.Key.Addr)
		add(localSet(f), nftables.SetElement{Key: serviceElement(service)})
		add(chainMap(f), chainElement(service, serviceChain(service)))
		if backends.Diverted {
			add(divertedMap(f), chainElement(service, divertChain(service)))
		}
		for _, pod := range backends.Remote {
			add(remoteSet(f), nftables.SetElement{Key: pod.Addr.AsSlice()})
		}
		for _, pod := range backends.Masqueraded {
			add(masqueradedSet(f), nftables.SetElement{Key: pod.AsSlice()})
		}
		for _, pod := range backends.Pods {
			add(hairpinSet(f), nftables.SetElement{Key: slices.Concat(pod.Addr.AsSlice(), pod.Addr.AsSlice())})
		}
	}
	return all
}

func subtract(from, in map[string]nftables.SetElement) []nftables.SetElement {
	var missing []nftables.SetElement
	for key, element := range from {
		if _, found := in[key]; !found {
			missing = append(missing, element)
		}
	}
	return missing
}

func serviceElement(service netstate.ServiceKey) []byte {
	return nft.ServiceKey(service.Key.Addr, service.Protocol, service.Port)
}

// chainElement returns the verdict map element that sends a service to a chain.
func chainElement(service netstate.ServiceKey, chain *nftables.Chain) nftables.SetElement {
	return nftables.SetElement{Key: serviceElement(service), VerdictData: &expr.Verdict{Kind: expr.VerdictGoto, Chain: chain.Name}}
}
