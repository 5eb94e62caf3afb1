package lasthop

import (
	"reflect"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func addEgressElements(e netstate.Egress, add func(*nftables.Set, nftables.SetElement)) {
	for vip, source := range e.Sources {
		add(vipSet(nft.FamilyOf(vip)), nftables.SetElement{Key: vip.AsSlice()})
		if source.Ports.Len() > 0 {
			add(portSet(nft.FamilyOf(vip)), nft.PortsElement(vip, source.Ports))
		}
		for _, ports := range source.Former {
			add(portSet(nft.FamilyOf(vip)), nft.PortsElement(vip, ports))
		}
	}
	for pod, vip := range e.Finishing {
		add(finishingSet(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice()})
		if _, selected := e.Pods[pod]; !selected {
			add(routeMap(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice(), VerdictData: finishingRouteChain(vip).JumpVerdict()})
		}
	}
	for pod, vip := range e.Pods {
		add(sourceMap(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice(), VerdictData: sourceChain(vip).GotoVerdict()})
		add(routeMap(nft.FamilyOf(pod)), nftables.SetElement{Key: pod.AsSlice(), VerdictData: routeChain(vip).JumpVerdict()})
	}
	for _, addr := range e.Internal {
		add(internalSet(nft.FamilyOf(addr)), nftables.SetElement{Key: addr.AsSlice()})
	}
	for _, addr := range e.Known {
		add(knownSet(nft.FamilyOf(addr)), nftables.SetElement{Key: addr.AsSlice()})
	}
}

// writeEgress queues the gate and the chains that differ. Rewriting a chain would refill its burst.
func (w *writer) writeEgress(have, want netstate.Egress) error {
	if len(want.Sources) == 0 {
		return nil
	}
	if len(have.Sources) == 0 && w.hasTimeouts {
		w.conn.AddObj(shortTimeout())
	}
	var t nft.Table
	for vip, source := range want.Sources {
		if before, found := have.Sources[vip]; !found || !reflect.DeepEqual(before, source) {
			t.Chains = append(t.Chains, describeSource(vip, source, w.hasTimeouts).Chains...)
		}
	}
	for _, f := range nft.Families {
		gate := nft.Set{Set: gateSet(f), Exclusive: true}
		// The kernel takes a timeout below one tick for none.
		if left := time.Until(want.GateUntil); left > 10*time.Millisecond {
			gate.Elements = []nftables.SetElement{{Key: []byte{byte(f.TableFamily)}, Timeout: left}}
		}
		t.Sets = append(t.Sets, gate)
	}
	return t.Queue(w.conn)
}

// deleteEgress queues the deletion of all that is no longer referenced.
func (w *writer) deleteEgress(have, want netstate.Egress) {
	for vip := range have.Sources {
		if _, stays := want.Sources[vip]; !stays {
			w.deleteChain(sourceChain(vip).In(podsTable()).Chain)
			w.deleteChain(finishingRouteChain(vip).In(podsTable()).Chain)
			w.deleteChain(routeChain(vip).In(podsTable()).Chain)
		}
	}
	if len(have.Sources) == 0 || len(want.Sources) > 0 {
		return
	}
	for _, chain := range []nft.ChainSpec{egressChain.For(nft.IPv4), egressChain.For(nft.IPv6), egressUDPChain} {
		w.deleteChain(chain.In(podsTable()).Chain)
	}
	for _, s := range egressSets() {
		w.conn.DelSet(s.Set)
	}
	if w.hasTimeouts {
		w.conn.DeleteObject(shortTimeout())
	}
}
