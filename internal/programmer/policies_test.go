package programmer

import (
	"net/netip"
	"slices"
	"strings"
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

// changeHealth sets a server's health and waits for the reconcile.
func (b *harness) changeHealth(server netip.Addr, status health.Status) {
	b.setHealth(server, status)
	b.HealthChanged(vip1)
	synctest.Wait()
}

func (b *harness) weights() map[netip.Addr]uint32 {
	weights := map[netip.Addr]uint32{}
	for key, destination := range b.fake.State().Destinations {
		weights[key.Addr] = destination.Weight
	}
	return weights
}

func (b *harness) wantWeights(t *testing.T, want map[netip.Addr]uint32) {
	t.Helper()
	if diff := cmp.Diff(want, b.weights(), addr); diff != "" {
		t.Errorf("weights (-want +got):\n%s", diff)
	}
}

// since returns the operations from the given index on, abbreviated.
func (b *harness) since(first int) []string {
	var ops []string
	for _, op := range b.fake.Applied()[first:] {
		ops = append(ops, strings.ReplaceAll(op.String(), " destination TCP 192.168.11.200:80 192.168.11", ""))
	}
	return ops
}

func TestSorryServerIsAddedAndDrained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.setHealth(rs1, health.Up)
		b.setHealth(rs2, health.Up)
		b.run(t)
		b.Program(checked(plan.Policy{Quorum: 150, Scale: 1, DrainTimeout: 10 * time.Second, Sorry: sorry}, rs1, rs2))
		synctest.Wait()
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 100, rs2: 100})
		if outcome, _ := b.Store.Outcome(vip1); len(outcome.QuorumLost) > 0 || b.Store.QuorumsLost() != 0 {
			t.Errorf("quorums lost: %v", outcome.QuorumLost)
		}

		b.takeNotifications()
		before := len(b.fake.Applied())
		b.changeHealth(rs2, health.Down)
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 0, sorry: 1})
		if want := []string{"add.250:80", "set.135:80", "del.138:80"}; !slices.Equal(b.since(before), want) {
			t.Errorf("operations %q, want %q", b.since(before), want)
		}
		if outcome, _ := b.Store.Outcome(vip1); len(outcome.QuorumLost) != 1 || b.Store.QuorumsLost() != 1 || len(b.takeNotifications()) == 0 {
			t.Errorf("quorums lost: %v", outcome.QuorumLost)
		}

		b.fake.SetConnections(netstate.DestinationKey{Service: plantest.Web(vip1), Addr: sorry, Port: 80}, netstate.Connections{Active: 1})
		before = len(b.fake.Applied())
		b.changeHealth(rs2, health.Up)
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 100, rs2: 100, sorry: 0})
		if want := []string{"set.135:80", "add.138:80", "set.250:80"}; !slices.Equal(b.since(before), want) {
			t.Errorf("operations %q, want %q", b.since(before), want)
		}
		advance(11 * time.Second)
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 100, rs2: 100})
		if outcome, _ := b.Store.Outcome(vip1); len(outcome.QuorumLost) > 0 || len(outcome.Draining) > 0 {
			t.Errorf("outcome %+v", outcome)
		}
	})
}

func TestSlowStartContinuesAcrossARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.setHealth(rs1, health.Up)
		b.run(t)
		slow := checked(plan.Policy{Quorum: 1, Scale: 100, SlowStart: 36 * time.Second}, rs1)
		b.Program(slow)
		synctest.Wait()
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 10})
		if outcome, _ := b.Store.Outcome(vip1); len(outcome.Ramping) != 1 {
			t.Errorf("ramping: %v", outcome.Ramping)
		}
		advance(18 * time.Second)
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 55})

		b.Forget() // The first process exits.
		again := newHarness(t, b.fake)
		again.Adopt([]netstate.Key{vip1})
		again.run(t)
		again.Program(slow)
		synctest.Wait()
		again.wantWeights(t, map[netip.Addr]uint32{rs1: 55}) // No check result yet.
		again.changeHealth(rs1, health.Up)
		again.wantWeights(t, map[netip.Addr]uint32{rs1: 55})
		advance(17 * time.Second)
		again.wantWeights(t, map[netip.Addr]uint32{rs1: 95})
		advance(time.Second)
		again.wantWeights(t, map[netip.Addr]uint32{rs1: 100})
		if outcome, _ := again.Store.Outcome(vip1); len(outcome.Ramping) > 0 || !outcome.Programmed {
			t.Errorf("outcome %+v", outcome)
		}
	})
}

func TestPolicyOrReadinessChangeIsANewRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.setHealth(rs1, health.Up)
		b.setHealth(rs2, health.Down)
		b.Program(checked(plan.Policy{Quorum: 1}, rs1, rs2))
		b.run(t)
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 100})

		beforeReconcile := func(desired plan.Desired) Outcome {
			release := make(chan struct{})
			defer close(release)
			b.faulty.Script(func(kerneltest.Call) kerneltest.Fault { <-release; return kerneltest.None })
			b.Program(desired)
			synctest.Wait()
			outcome, _ := b.Store.Outcome(vip1)
			return outcome
		}

		quiesce := checked(plan.Policy{Quorum: 1, Quiesce: true}, rs1, rs2)
		if beforeReconcile(quiesce).Programmed {
			t.Error("a changed policy counts as programmed before its reconcile")
		}
		synctest.Wait()
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 100, rs2: 0})

		unready := checked(plan.Policy{Quorum: 1, Quiesce: true}, rs1, rs2)
		unready.Unready = map[netstate.DestinationKey]string{plantest.Destination(vip1, rs1): "its pod is not Ready"}
		if beforeReconcile(unready).Programmed {
			t.Error("changed readiness counts as programmed before its reconcile")
		}
		synctest.Wait()
		b.wantWeights(t, map[netip.Addr]uint32{rs1: 0, rs2: 0})
	})
}
