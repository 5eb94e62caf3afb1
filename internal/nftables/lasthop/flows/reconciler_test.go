package flows

import (
	"errors"
	"io"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

type fakeTable struct {
	flows []conntrack.Flow
	walks int
	err   error
}

func (t *fakeTable) Delete(filter conntrack.Filter, match func(conntrack.Flow) bool) error {
	t.walks++
	if t.err == nil {
		t.flows = slices.DeleteFunc(t.flows, func(f conntrack.Flow) bool { return filter.Selects(f) && match(f) })
	}
	return t.err
}

// set does what the table's writer does, and waits for the dumps. It returns the number of retained ports.
func set(r *Reconciler, hop netstate.LastHop) int {
	retained := r.Expect(hop, false)
	_ = r.Reconcile()
	for r.Running() {
		time.Sleep(time.Microsecond)
	}
	return len(retained)
}

func TestWhenConntrackIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &fakeTable{}
		r := NewReconciler(table, Inherited{}, func() {})
		one := netstate.Backends{Pods: backends(pod)}
		for _, step := range []struct {
			name      string
			backends  netstate.Backends
			after     time.Duration
			rewritten bool
			result    error
			reads     bool
		}{
			{name: "the start", backends: one, reads: true},
			{name: "no change", backends: one},
			{name: "a new unready pod", backends: netstate.Backends{Pods: one.Pods, Failed: []netip.Addr{formerPod}}},
			{name: "a further pod", backends: netstate.Backends{Pods: backends(pod, formerPod)}},
			{name: "its removal", backends: one, reads: true},
			{name: "flushed rules", backends: one, rewritten: true, result: io.EOF, reads: true},
			{name: "a retry", backends: one, reads: true},
			{name: "the audit", backends: one, after: 2 * auditInterval, reads: true},
			{name: "a failed pod", backends: netstate.Backends{Pods: one.Pods, Failed: []netip.Addr{pod}}, reads: true},
		} {
			time.Sleep(step.after)
			*table = fakeTable{err: step.result}
			r.Expect(hopWith(step.backends), step.rewritten)
			err := r.Reconcile()
			synctest.Wait()
			if read := table.walks > 0; read != step.reads || errors.Is(err, io.EOF) != (step.name == "a retry") {
				t.Errorf("%s: read = %t with error %v, want %t", step.name, read, err, step.reads)
			}
		}
	})
}

// The dumps that a change skips or filters must not hide a stale flow.
func TestChangesFindAllStaleFlows(t *testing.T) {
	local := []netip.Addr{pod, formerPod}
	some := rapid.SliceOfDistinct(rapid.SampledFrom(local), rapid.ID)
	rapid.Check(t, func(t *rapid.T) {
		table := &fakeTable{}
		r := NewReconciler(table, Inherited{}, func() {})
		for range 30 {
			set(r, hopWith(netstate.Backends{
				Pods: backends(some.Draw(t, "pods")...), Finishing: backends(some.Draw(t, "finishing")...), Failed: some.Draw(t, "failed"),
				Diverted: rapid.Bool().Draw(t, "diverted"), Node: rapid.Bool().Draw(t, "node"),
			}))
			isStale := func(f conntrack.Flow) bool { return r.desired.classify(f, false).action == remove }
			if i := slices.IndexFunc(table.flows, isStale); i >= 0 {
				t.Fatalf("%+v has stayed", table.flows[i])
			}
			table.flows = nil
			for _, server := range append(local, vip, remotePod) {
				oneWay := flowTo(syslog, server)
				oneWay.Replied = false
				table.flows = append(table.flows, oneWay, flowTo(syslog, server), flowTo(https, server))
			}
			table.flows = slices.DeleteFunc(table.flows, isStale)
		}
	})
}

func TestDivertedFlowsOutlastTheLastPod(t *testing.T) {
	table := &fakeTable{}
	r := NewReconciler(table, Inherited{}, func() {})
	set(r, hopWith(netstate.Backends{Pods: backends(pod), Diverted: true, Remote: backends(remotePod)}))
	for _, service := range []netstate.ServiceKey{syslog, https} {
		f := flowTo(service, remotePod)
		f.Mark = netstate.MasqueradeMark
		table.flows = append(table.flows, f)
	}
	expect := func(when string, hop netstate.LastHop, flows, ports int) {
		t.Helper()
		set(r, hop)
		if retained := set(r, hop); len(table.flows) != flows || retained != ports {
			t.Errorf("%s, there are %d flows and %d retained ports, want %d and %d", when, len(table.flows), retained, flows, ports)
		}
	}
	lingering := hopWith(netstate.Backends{})
	expect("after the last pod", lingering, 2, 2)
	forgotten := netstate.LastHop{Remote: lingering.Remote}
	expect("a minute later", forgotten, 2, 2)

	r = NewReconciler(table, Inherited{VIPs: map[netip.Addr]bool{vip: true}, Ports: r.Diverted()}, func() {})
	if retained := set(r, forgotten); retained != 2 {
		t.Errorf("a new process retains %d ports before its first dump, want 2", retained)
	}
	expect("after a restart", forgotten, 2, 2)
	withoutPods := netstate.LastHop{Remote: map[netip.Addr][]netstate.Endpoints{vip: nil}}
	expect("when the remote pod terminates", withoutPods, 1, 1)

	table.flows[0].Closed = true
	r.auditAt = time.Time{}
	expect("after the connection's end", withoutPods, 1, 0)
}

func TestUDPFlowLeavesPodThatEndedWithoutAgent(t *testing.T) {
	table := &fakeTable{flows: []conntrack.Flow{flowTo(syslog, pod)}}
	set(NewReconciler(table, Inherited{VIPs: map[netip.Addr]bool{vip: true}}, func() {}), netstate.LastHop{})
	if len(table.flows) > 0 {
		t.Error("the flow has stayed")
	}
}

func TestOnlyReturnedFlowsAreDeleted(t *testing.T) {
	for _, service := range []netstate.ServiceKey{syslog, https} {
		working, returned := flowTo(service, vip), flowTo(service, vip)
		returned.Client = netip.MustParseAddrPort("192.0.2.31:600")
		table := &fakeTable{flows: []conntrack.Flow{working, returned}}
		r := NewReconciler(table, Inherited{}, func() {})
		set(r, hopWith(netstate.Backends{Pods: backends(pod)}))
		err := r.DeleteReturned(map[Packet]bool{{service.Protocol, returned.Client, returned.Destination}: true})
		if err != nil || !slices.Equal(table.flows, []conntrack.Flow{working}) {
			t.Errorf("%v has the flows %+v and the error %v, want only the working flow", service, table.flows, err)
		}
	}
}

func TestPodLosesVIPThatItKeptWithoutAgentAndTable(t *testing.T) {
	table := &fakeTable{flows: []conntrack.Flow{
		{Protocol: netstate.UDP, Source: netip.AddrPortFrom(formerPod, 1), Client: netip.AddrPortFrom(vip, 5000), Destination: client, Server: client},
	}}
	egress := netstate.Egress{Sources: map[netip.Addr]netstate.EgressSource{vip: {}}, Pods: map[netip.Addr]netip.Addr{pod: vip}}
	set(NewReconciler(table, Inherited{}, func() {}), netstate.LastHop{Egress: egress})
	if len(table.flows) > 0 {
		t.Error("the flow has stayed")
	}
}

func TestIPv6PodsShareOneDump(t *testing.T) {
	var fs filters
	for _, addr := range []string{"fd00::1", "fd00::2", "fd00::3"} {
		fs.add(flowsFrom(netip.MustParseAddr(addr)))
	}
	if len(fs) != 1 {
		t.Errorf("the filters are %v, want one", fs)
	}
}
