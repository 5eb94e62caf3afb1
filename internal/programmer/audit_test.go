package programmer

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// reads returns the number of Observe calls since the given call number, and the total of all calls.
func (b *harness) reads(since int) (calls, all int) {
	every := b.faulty.Calls()
	for _, call := range every[since:] {
		if call.Method == "Observe" {
			calls++
		}
	}
	return calls, len(every)
}

// programMany programs VIPs from 10.80.0.0 on, each with one real server, and returns their states.
func (b *harness) programMany(count int) []netstate.State {
	states := make([]netstate.State, count)
	for i := range states {
		want := plantest.Plan(netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 80, byte(i >> 8), byte(i)})}, rs1)
		states[i] = want.State
		b.Program(want)
	}
	return states
}

func TestAuditOfManyVIPsReadsOnlyChangesAndASample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		const many = 5 * auditSample
		var keys []netstate.Key
		var states []netstate.State
		for i := range many {
			key := netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 80, byte(i >> 8), byte(i)})}
			keys = append(keys, key)
			want := plantest.Plan(key, rs1, rs2)
			states = append(states, want.State)
			b.Program(want)
		}
		// The first audit records the digests.
		time.Sleep(AuditInterval - time.Second)
		synctest.Wait()
		expect(t, b.fake, states...)
		_, since := b.reads(0)
		time.Sleep(AuditInterval)
		synctest.Wait()
		calls, since := b.reads(since)
		if calls != auditSample {
			t.Errorf("an audit of %d VIPs read %d, want %d", many, calls, auditSample)
		}

		b.fake.Mutate(func(s netstate.State) {
			for _, key := range keys[:3] {
				delete(s.Destinations, plantest.Destination(key, rs1))
			}
		})
		time.Sleep(AuditInterval)
		synctest.Wait()
		expect(t, b.fake, states...)
		if calls, _ := b.reads(since); calls > auditSample+3 {
			t.Errorf("3 of %d had changed, and an audit read %d", many, calls)
		}

		// Digests do not cover thresholds, so only the rotating sample finds this change.
		key := plantest.Destination(keys[7], rs1)
		b.fake.Mutate(func(s netstate.State) {
			changed := s.Destinations[key]
			changed.Upper++
			s.Destinations[key] = changed
		})
		time.Sleep((many/auditSample + 1) * AuditInterval)
		synctest.Wait()
		expect(t, b.fake, states...)
	})
}

func TestAuditDetectsARevertedChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		states := b.programMany(5 * auditSample)
		time.Sleep(AuditInterval + time.Second)
		for i, state := range states {
			grown := plantest.Plan(state.Keys()[0], rs1, rs2)
			states[i] = grown.State
			b.Program(grown)
		}
		synctest.Wait()
		b.fake.Mutate(func(s netstate.State) {
			maps.DeleteFunc(s.Destinations, func(k netstate.DestinationKey, _ netstate.Destination) bool { return k.Addr == rs2 })
		})
		time.Sleep(AuditInterval)
		synctest.Wait()
		expect(t, b.fake, states...)
	})
}

func TestAuditReadsAllVIPsIfTheDumpFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		const many = 2 * auditSample
		b.programMany(many)
		b.faulty.Script(func(call kerneltest.Call) kerneltest.Fault {
			if call.Method == "Digests" {
				return kerneltest.Fail
			}
			return kerneltest.None
		})
		time.Sleep(2*AuditInterval - time.Second)
		synctest.Wait()
		_, since := b.reads(0)
		time.Sleep(AuditInterval)
		synctest.Wait()
		if calls, _ := b.reads(since); calls != many {
			t.Errorf("the audit read %d VIPs, want all %d", calls, many)
		}
	})
}

// slowDumper is a kernel whose tables take long to dump, as with 10,000 VIPs on a slow node.
type slowDumper struct {
	Kernel
	reads   chan time.Time
	reading time.Duration
}

func (r *slowDumper) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	r.reads <- time.Now()
	digests, err := r.Kernel.Digests(ctx)
	time.Sleep(r.reading)
	return digests, err
}

func TestReconcileDoesNotWaitForAnAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		slow := &slowDumper{Kernel: b.faulty, reads: make(chan time.Time, 100), reading: time.Minute}
		b.useKernel(slow)
		b.run(t)
		states := b.programMany(2 * auditSample)
		first := <-slow.reads
		changed := plantest.Plan(netstate.Key{Addr: netip.MustParseAddr("10.80.0.0")}, rs1, rs2)
		states[0] = changed.State
		b.Program(changed)
		synctest.Wait()
		expect(t, b.fake, states...)
		if pause := (<-slow.reads).Sub(first); pause < auditBackoff*slow.reading {
			t.Errorf("an audit of %v is followed by another after %v", slow.reading, pause)
		}
		// The next audit repairs changes that are made during the pause.
		b.fake.Mutate(func(s netstate.State) { delete(s.Destinations, plantest.Destination(changed.Key, rs1)) })
		<-slow.reads
		time.Sleep(slow.reading + time.Second)
		synctest.Wait()
		expect(t, b.fake, states...)
		if err := b.Alive(); err != nil {
			t.Error(err)
		}
	})
}

// slowObserver is a kernel that takes long to observe each key.
type slowObserver struct {
	Kernel
	each atomic.Int64 // a time.Duration
}

func (l *slowObserver) ObserveAll(ctx context.Context, keys []netstate.Key) ([]netstate.Observation, []error) {
	time.Sleep(time.Duration(len(keys)) * time.Duration(l.each.Load()))
	return l.Kernel.ObserveAll(ctx, keys)
}

func TestChangesAreNotDelayedByAuditReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		slow := &slowObserver{Kernel: b.faulty}
		b.useKernel(slow)
		b.run(t)
		states := b.programMany(10 * auditSample)
		synctest.Wait()
		const each = 40 * time.Millisecond
		slow.each.Store(int64(each))
		// The first audit has no earlier digests, so it examines all keys.
		time.Sleep(AuditInterval + time.Second)
		changed := plantest.Plan(netstate.Key{Addr: netip.MustParseAddr("10.80.0.0")}, rs1, rs2)
		states[0] = changed.State
		b.Program(changed)
		// Wait for the running batch and the change's own, which may contain as many audited keys.
		time.Sleep((2*auditBatch + 2) * each)
		synctest.Wait()
		expect(t, b.fake, states...)
	})
}

func TestDriftTracker(t *testing.T) {
	var d driftTracker
	states := map[netstate.Key]netstate.State{vip1: {}, vip2: {}}
	for _, step := range []struct {
		name           string
		before, during func()
		digest         uint64 // of vip1
		want           []netstate.Key
	}{
		{name: "first dump", digest: 1, want: []netstate.Key{vip1, vip2}},
		{name: "no change", digest: 1},
		{name: "changed digest", digest: 2, want: []netstate.Key{vip1}},
		{name: "invalidated", before: func() { d.invalidate(vip2) }, digest: 2, want: []netstate.Key{vip2}},
		{name: "batch during the dump", during: func() { d.setBatch([]netstate.Key{vip1}) }, digest: 3},
		{name: "batch still running at the start", during: func() { d.setBatch(nil) }, digest: 3},
		{name: "after the batch", digest: 3, want: []netstate.Key{vip1}},
	} {
		if step.before != nil {
			step.before()
		}
		d.startDump()
		if step.during != nil {
			step.during()
		}
		got, _ := d.endDump(map[netstate.Key]uint64{vip1: step.digest, vip2: 9}, states)
		slices.SortFunc(got, netstate.Key.Compare)
		if !slices.Equal(got, step.want) {
			t.Errorf("%s: changed = %v, want %v", step.name, got, step.want)
		}
	}
}
