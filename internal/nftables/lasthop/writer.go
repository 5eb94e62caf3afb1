package lasthop

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// writer queues one transaction on the table. It derives each deletion from the previous state, and
// never from the kernel, which shows the old table until build's transaction is committed.
type writer struct {
	conn *nftables.Conn
	// The other fields are those of the LastHop.
	noReset, hasTimeouts bool
	missing              nft.Modules
	health               []netip.AddrPort
}

// build queues the whole table in place of the existing one. The saved clients keep their pods.
func (w *writer) build(want netstate.LastHop, clients affinity) error {
	// Deleting a table that does not exist would fail the whole transaction, so it is added first. The new table
	// is in the same transaction, so no packet finds the node without rules.
	w.conn.AddTable(podsTable())
	w.conn.DelTable(podsTable())
	if err := w.writeLayout(netstate.LastHop{}); err != nil {
		return err
	}
	if err := w.change(netstate.LastHop{}, want); err != nil {
		return err
	}
	return clients.restore(w.conn, netstate.LastHop{}, want)
}

// writeLayout queues the fixed sets, and replaces the rules of the fixed chains.
func (w *writer) writeLayout(want netstate.LastHop) error {
	t := layout(w.noReset)
	addExemptions(&t, w.health)
	if !w.noReset {
		addUntrackedProbes(&t)
	}
	addEgress(&t, want.Egress)
	addUDPReturns(&t, want)
	if want.Ports.HasRanges() {
		t.Sets = append(t.Sets, rangeSets()...)
		t.ExtendToRanges(rangesPrefix)
	}
	t.OmitUnsupported(w.missing)
	return t.Queue(w.conn)
}

// changeLayout adds or removes the rules that only some states need. Unused interval sets stay.
func (w *writer) changeLayout(have, want netstate.LastHop) error {
	if !slices.Equal(have.Returning, want.Returning) {
		if err := w.replaceChains(replyMarking(have.Returning), replyMarking(want.Returning)); err != nil {
			return err
		}
	}
	if hadNode, hasNode := hasNodeBackend(have), hasNodeBackend(want); hadNode != hasNode {
		if err := w.replaceChains(nodeDelivery(hadNode), nodeDelivery(hasNode)); err != nil {
			return err
		}
	}
	if before, after := bypassesOf(have), bypassesOf(want); !slices.Equal(before, after) {
		if err := w.replaceChains(bypassTranslation(before), bypassTranslation(after)); err != nil {
			return err
		}
	}
	hadUDP, hasUDP := hasUDPPod(have), hasUDPPod(want)
	if hadUDP && !hasUDP {
		w.deleteChain(returnsChain.In(podsTable()).Chain)
	}
	if hadUDP == hasUDP && have.Ports.HasRanges() == want.Ports.HasRanges() && sameEgressLayout(have.Egress, want.Egress) {
		return nil
	}
	return w.writeLayout(want)
}

// replaceChains queues the chains in want, and the deletion of the other chains in have.
func (w *writer) replaceChains(have, want []nft.Chain) error {
	for _, old := range have {
		stays := slices.ContainsFunc(want, func(c nft.Chain) bool { return c.Chain.Name == old.Chain.Name })
		if !stays {
			w.deleteChain(old.Chain)
		}
	}
	return nft.Table{Chains: want}.Queue(w.conn)
}

// change queues the difference between two states. Only services that differ are written.
func (w *writer) change(have, want netstate.LastHop) error {
	outgoing, incoming := difference(have, want), difference(want, have)
	if err := w.changeLayout(have, want); err != nil {
		return err
	}
	if err := (nft.Table{Chains: refusalChains(incoming, have)}).Queue(w.conn); err != nil {
		return err
	}
	// The elements of the verdict maps refer to these chains, which must therefore be queued before them.
	for service, backends := range incoming.Services {
		if err := describeService(service, backends).Queue(w.conn); err != nil {
			return err
		}
	}
	if err := w.writeEgress(have.Egress, want.Egress); err != nil {
		return err
	}
	if err := w.changeElements(setElements(outgoing), setElements(incoming), want); err != nil {
		return err
	}
	// The kernel deletes a chain or a set only after everything that refers to it.
	w.deleteEgress(have.Egress, want.Egress)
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
	for _, chain := range refusalChains(outgoing, want) {
		w.deleteChain(chain.Chain)
	}
	return nil
}

// changeElements queues the changes to the fixed sets. Services share VIPs and pods, so an element
// is removed only if no service needs it.
func (w *writer) changeElements(remove, add map[string]map[string]nftables.SetElement, want netstate.LastHop) error {
	var desired map[string]map[string]nftables.SetElement
	for _, s := range slices.Concat(fixedSets(), rangeSets(), egressSets()) {
		name := s.Set.Name
		removed := subtract(remove[name], add[name])
		if len(removed) > 0 && desired == nil {
			desired = setElements(want)
		}
		removed = slices.DeleteFunc(removed, func(e nftables.SetElement) bool {
			_, needed := desired[name][identity(e)]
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
		Ports: one.Ports, Returning: without(one.Returning, other.Returning), Bridged: without(one.Bridged, other.Bridged),
		Uplinks: without(one.Uplinks, other.Uplinks),
	}
	if !maps.Equal(one.Retained, other.Retained) {
		part.Retained = one.Retained
	}
	if !one.Egress.Equal(other.Egress) {
		part.Egress = one.Egress
	}
	for vip, size := range one.Tunneled {
		if other.Tunneled[vip] != size {
			part.Tunneled[vip] = size
		}
	}
	for service := range one.Delivered {
		if _, both := other.Delivered[service]; !both || !slices.Equal(one.Ports[service], other.Ports[service]) {
			part.Delivered[service] = netstate.Present{}
		}
	}
	for service, backends := range one.Services {
		if also, both := other.Services[service]; !both || !also.Equal(backends) || !slices.Equal(one.Ports[service], other.Ports[service]) {
			part.Services[service] = backends
		}
	}
	return part
}

func without[T comparable](list, other []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool { return slices.Contains(other, item) })
}

// setElements returns the elements of the fixed sets, indexed by set name and then by identity.
func setElements(of netstate.LastHop) map[string]map[string]nftables.SetElement {
	all := map[string]map[string]nftables.SetElement{}
	add := func(to *nftables.Set, element nftables.SetElement) {
		if all[to.Name] == nil {
			all[to.Name] = map[string]nftables.SetElement{}
		}
		all[to.Name][identity(element)] = element
	}
	addPorts := func(to *nftables.Set, service netstate.ServiceKey, chain *nftables.Chain) {
		for _, ports := range of.Ports.Of(service) {
			add(portElement(to, service.Key.Addr, ports, chain))
		}
	}
	addEgressElements(of.Egress, add)
	addNodeElements(of, add)
	for service := range of.Retained {
		f := nft.FamilyOf(service.Key.Addr)
		add(vipSet(f), nftables.SetElement{Key: service.Key.Addr.AsSlice()})
		add(retainedSet(f), nftables.SetElement{Key: serviceElement(service)})
	}
	for service := range of.Delivered {
		f := nft.FamilyOf(service.Key.Addr)
		add(vipSet(f), nftables.SetElement{Key: service.Key.Addr.AsSlice()})
		addPorts(deliveredSet(f), service, nil)
	}
	for service, backends := range of.Services {
		f := nft.FamilyOf(service.Key.Addr)
		addPorts(localSet(f), service, nil)
		addPorts(chainMap(f), service, serviceChain(service))
		if backends.Stateless {
			addPorts(statelessSet(f), service, nil)
		}
		if backends.Diverted {
			addPorts(divertedMap(f), service, divertChain(service))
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

// addNodeElements adds the elements that belong to no service.
func addNodeElements(of netstate.LastHop, add func(*nftables.Set, nftables.SetElement)) {
	for _, link := range of.Returning {
		add(returningSet(), nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	for _, link := range of.Uplinks {
		add(uplinkSet(), nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	for vip, size := range of.Tunneled {
		add(mssMap(nft.FamilyOf(vip)), nftables.SetElement{Key: vip.AsSlice(), Val: binaryutil.BigEndian.PutUint16(size)})
	}
	for _, pod := range of.Bridged {
		add(bridgedSet(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice()})
	}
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

// identity includes an element's chain, because a port can move to another service.
func identity(e nftables.SetElement) string {
	id := string(e.Key) + string(e.KeyEnd) + string(e.Val)
	if e.VerdictData != nil {
		id += e.VerdictData.Chain
	}
	return id
}
