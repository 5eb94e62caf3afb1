package flows

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

func TestFailureOfFormerPodsAddress(t *testing.T) {
	one, former := backends(pod), []netip.Addr{formerPod}
	for name, tc := range map[string]struct {
		between netstate.Backends
		reads   bool
	}{
		"a new unready pod has the address": {netstate.Backends{Pods: one}, false},
		"the pod was drained or ejected":    {netstate.Backends{Pods: one, Unused: former}, true},
	} {
		table := &fakeTable{}
		r := NewReconciler(table, Inherited{}, func() {})
		set(r, hopWith(netstate.Backends{Pods: backends(pod, formerPod)}))
		set(r, hopWith(tc.between))
		table.walks = 0
		set(r, hopWith(netstate.Backends{Pods: one, Failed: former, Unused: former}))
		if reads := table.walks > 0; reads != tc.reads {
			t.Errorf("%s: conntrack is read: %t, want %t", name, reads, tc.reads)
		}
	}
}

func egressFrom(pods map[netip.Addr]netip.Addr, vips ...netip.Addr) netstate.LastHop {
	e := netstate.Egress{Sources: map[netip.Addr]netstate.EgressSource{}, Pods: pods}
	for _, addr := range vips {
		e.Sources[addr] = netstate.EgressSource{Ports: netstate.SourcePorts{First: 4096, Last: 8191}}
	}
	return netstate.LastHop{Egress: e}
}

func flowFromVIP(protocol netstate.Protocol, source netip.Addr) conntrack.Flow {
	return conntrack.Flow{
		Protocol: protocol, Source: netip.AddrPortFrom(formerPod, 40000), Destination: client,
		Client: netip.AddrPortFrom(source, 5000), Server: client, Replied: true, Established: true,
	}
}

func TestAnotherProgramMayUseFormerEgressVIP(t *testing.T) {
	former := vip.Next()
	for name, pods := range map[string]map[netip.Addr]netip.Addr{"with a pod": {formerPod: former}, "without a pod": nil} {
		synctest.Test(t, func(t *testing.T) {
			table, flow := &fakeTable{}, flowFromVIP(netstate.TCP, former)
			r := NewReconciler(table, Inherited{}, func() {})
			set(r, egressFrom(pods, vip, former))
			if len(pods) > 0 {
				table.flows = []conntrack.Flow{flow}
			}
			set(r, egressFrom(nil, vip))
			if len(table.flows) > 0 {
				t.Errorf("%s: the pod's connection has outlasted its VIP", name)
			}
			table.flows = []conntrack.Flow{flow, flowFromVIP(netstate.TCP, vip)}
			time.Sleep(2 * auditInterval)
			set(r, egressFrom(nil, vip))
			if !slices.Equal(table.flows, []conntrack.Flow{flow}) {
				t.Errorf("%s: an audit has left %+v, want only the other program's connection", name, table.flows)
			}
		})
	}
}

func TestInheritedEgressVIPIsKeptUntilAllPodsAreKnown(t *testing.T) {
	table := &fakeTable{flows: []conntrack.Flow{flowFromVIP(netstate.UDP, vip)}}
	r := NewReconciler(table, Inherited{Sources: map[netip.Addr]bool{vip: true}}, func() {})
	set(r, netstate.LastHop{Egress: netstate.Egress{Incomplete: true}})
	set(r, netstate.LastHop{})
	if len(table.flows) > 0 {
		t.Error("the flow has stayed")
	}
}
