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

// hopWriter queues one transaction on the table of LastHop.
type hopWriter struct {
	conn *nftables.Conn
	// sets counts the sets of services that the transaction creates.
	sets uint32
}

// nextSetID returns an ID that no other set of the transaction has.
func (t *hopWriter) nextSetID() uint32 {
	t.sets++
	return firstMap + t.sets
}

// build queues the whole table in place of the existing one. Clients with session affinity keep
// their pods.
func (t *hopWriter) build(want netstate.LastHop, old bool, missing nft.Modules) error {
	clients := readAffinity(t.conn, want)
	t.conn.AddTable(hopTable())
	t.conn.DelTable(hopTable())
	t.conn.AddTable(hopTable())
	layout := hopLayout(old)
	layout.Omit(missing)
	if err := layout.Build(t.conn); err != nil {
		return err
	}
	if err := t.change(netstate.LastHop{}, want); err != nil {
		return err
	}
	return clients.restore(t.conn)
}

// change queues the difference between two states. Only services that differ are written.
func (t *hopWriter) change(have, want netstate.LastHop) error {
	leaving, coming := differing(have, want), differing(want, have)
	for service, backends := range coming.Services {
		if err := t.writeService(service, backends); err != nil {
			return err
		}
	}
	if err := t.changeElements(hopElements(leaving), hopElements(coming), want); err != nil {
		return err
	}
	// The kernel deletes a chain or a set only after everything that refers to it.
	for service, before := range leaving.Services {
		after, stays := want.Services[service]
		if !stays {
			t.deleteChain(serviceChain(service))
		}
		if before.Diverted && !after.Diverted {
			t.deleteChain(divertChain(service))
		}
		t.deleteAffinity(service, before, after)
	}
	return nil
}

// changeElements queues the changes of the fixed sets. Services share VIPs and pods, so an
// element that one service gives up stays if another one still has it.
func (t *hopWriter) changeElements(leave, come map[string]map[string]nftables.SetElement, want netstate.LastHop) error {
	var wanted map[string]map[string]nftables.SetElement
	for _, s := range hopSets() {
		name := s.Set.Name
		gone := missingIn(leave[name], come[name])
		if len(gone) > 0 && wanted == nil {
			wanted = hopElements(want)
		}
		gone = slices.DeleteFunc(gone, func(e nftables.SetElement) bool {
			_, needed := wanted[name][string(e.Key)+string(e.Val)]
			return needed
		})
		if err := nft.Change(t.conn, s.Set, gone, missingIn(come[name], leave[name])); err != nil {
			return err
		}
	}
	return nil
}

func (t *hopWriter) deleteChain(chain *nftables.Chain) {
	t.conn.FlushChain(chain)
	t.conn.DelChain(chain)
}

// differing returns what one has otherwise than another, or alone.
func differing(one, other netstate.LastHop) netstate.LastHop {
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

// hopElements returns the elements of each set, by their keys and values.
func hopElements(of netstate.LastHop) map[string]map[string]nftables.SetElement {
	all := map[string]map[string]nftables.SetElement{}
	add := func(to *nftables.Set, element nftables.SetElement) {
		if all[to.Name] == nil {
			all[to.Name] = map[string]nftables.SetElement{}
		}
		all[to.Name][string(element.Key)+string(element.Val)] = element
	}
	for _, link := range of.Returning {
		add(hopReturning(), nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	for vip, size := range of.Tunneled {
		add(hopSizes(nft.FamilyOf(vip)), nftables.SetElement{Key: vip.AsSlice(), Val: binaryutil.BigEndian.PutUint16(size)})
	}
	for _, pod := range of.Bridged {
		add(hopBridged(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice()})
	}
	for service := range of.Delivered {
		f := nft.FamilyOf(service.Key.Addr)
		add(hopVIPs(f), nftables.SetElement{Key: service.Key.Addr.AsSlice()})
		add(hopDelivered(f), nftables.SetElement{Key: serviceElement(service)})
	}
	for service, backends := range of.Services {
		f := nft.FamilyOf(service.Key.Addr)
		add(hopServed(f), nftables.SetElement{Key: serviceElement(service)})
		add(hopChains(f), chainElement(service, serviceChain(service)))
		if backends.Diverted {
			add(hopDiverted(f), chainElement(service, divertChain(service)))
		}
		for _, pod := range backends.Remote {
			add(hopRemote(f), nftables.SetElement{Key: pod.Addr.AsSlice()})
		}
		for _, pod := range backends.Masqueraded {
			add(hopMasqueraded(f), nftables.SetElement{Key: pod.AsSlice()})
		}
		for _, pod := range backends.Pods {
			add(hopAskers(f), nftables.SetElement{Key: slices.Concat(pod.Addr.AsSlice(), pod.Addr.AsSlice())})
		}
	}
	return all
}

func missingIn(from, in map[string]nftables.SetElement) []nftables.SetElement {
	var missing []nftables.SetElement
	for key, element := range from {
		if _, there := in[key]; !there {
			missing = append(missing, element)
		}
	}
	return missing
}

func serviceElement(service netstate.ServiceKey) []byte {
	return nft.ElementKey(netstate.GuardKey{VIP: service.Key.Addr, Protocol: service.Protocol, Port: service.Port})
}

// chainElement leads from a service to a chain in a verdict map.
func chainElement(service netstate.ServiceKey, chain *nftables.Chain) nftables.SetElement {
	return nftables.SetElement{Key: serviceElement(service), VerdictData: &expr.Verdict{Kind: expr.VerdictGoto, Chain: chain.Name}}
}
