package programmer

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// The guard drops the replies to a VIP's source ports unless the kernel knows their node.
func TestEgressIsRetriedAndSparesNodesThatAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, desired := newHarness(t, kerneltest.NewFake()), plantest.Plan(vip1, rs1)
		k := &egressKernel{Kernel: b.faulty}
		b.useKernel(k)
		b.run(t)
		desired.Nodes = map[netip.Addr]netip.Addr{rs1: rs1, rs2: rs2}
		desired.Egress = []netstate.EgressReturn{{VIP: vip1.Addr, Delivery: rs1}, {VIP: vip1.Addr, Delivery: rs2}}
		for _, step := range []struct {
			name  string
			do    func()
			lasts time.Duration
			// want has the number of nodes in each request.
			want []int
		}{
			{name: "a pool without egress", do: func() { b.Program(plantest.Plan(vip1, rs1)) }},
			{name: "a rejected request", do: func() { k.fail(errBroken); b.Program(desired) }, want: []int{2}},
			{name: "its retry", do: func() { k.fail(nil) }, lasts: egressRetryInterval, want: []int{2}},
			{name: "the same plan", do: func() { b.Program(desired) }},
			{name: "a node that is down", do: func() { b.setHealth(rs2, health.Down); b.HealthChanged(vip1) }, want: []int{1}},
		} {
			step.do()
			advance(step.lasts)
			if diff := cmp.Diff(step.want, k.takeRequests()); diff != "" {
				t.Errorf("%s (-want +got):\n%s", step.name, diff)
			}
		}
	})
}

// egressKernel records the size of each list of source ports.
type egressKernel struct {
	Kernel
	mu       sync.Mutex
	err      error
	requests []int
}

func (k *egressKernel) SetEgress(_ context.Context, returns []netstate.EgressReturn) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.requests = append(k.requests, len(returns))
	return k.err
}

func (k *egressKernel) fail(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.err = err
}

func (k *egressKernel) takeRequests() (requests []int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	requests, k.requests = k.requests, nil
	return requests
}

// editedTable is a ServiceTable whose digest for vip1 changes with the number of destinations.
type editedTable struct{ fake *kerneltest.Fake }

func (e editedTable) Digests(context.Context) (map[netstate.Key]uint64, error) {
	return map[netstate.Key]uint64{vip1: uint64(1 + len(e.fake.State().Destinations))}, nil
}

func TestServiceAuditRepairsADeletedServerAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.services = newServiceAudit(editedTable{b.fake})
		b.run(t)
		b.Program(plantest.Plan(vip1, rs1))
		synctest.Wait()
		b.fake.Mutate(func(s netstate.State) { clear(s.Destinations) })
		b.AuditServices()
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1).State)
	})
}

// repairCount is a Listener that counts repairs.
type repairCount struct {
	healthyServers
	count atomic.Int32
}

func (r *repairCount) Repaired(string) { r.count.Add(1) }

// The event is the only sign that another program keeps changing the kernel, so the worker's own changes must cause none.
func TestOnlyTheChangesOfOtherProgramsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, repairs := newHarness(t, kerneltest.NewFake()), &repairCount{}
		b.reconciler.listener = repairs
		b.run(t)
		for _, step := range []struct {
			name string
			do   func()
			want int32
		}{
			{name: "a new VIP", do: func() { b.Program(plantest.Plan(vip1, rs1)) }},
			{name: "an edit", do: func() { b.Program(checked(plan.Policy{Quorum: 1, Scale: 1}, rs1, rs2)) }},
			{name: "a health result", do: func() { b.setHealth(rs2, health.Up); b.HealthChanged(vip1) }},
			{name: "a deleted server", do: func() { b.fake.Mutate(func(s netstate.State) { clear(s.Destinations) }) }, want: 1},
		} {
			step.do()
			advance(2 * AuditInterval)
			if got := repairs.count.Swap(0); got != step.want {
				t.Errorf("%s: %d repairs were reported, want %d", step.name, got, step.want)
			}
		}
	})
}

// The kernel drops the packets of the server's connections until it has the destination.
func TestResumedDrainStartsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.Program(plantest.Plan(vip1, rs1))
		synctest.Wait()
		b.ResumeDrain(plantest.Web(vip1), rs2, time.Now().Add(defaultDrain))
		synctest.Wait()
		if _, present := b.fake.State().Destinations[plantest.Destination(vip1, rs2)]; !present {
			t.Error("the draining server is not in the kernel")
		}
	})
}
