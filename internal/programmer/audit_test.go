package programmer

import (
	"context"
	"maps"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// observed counts how often a key was read since the call of a number.
func (b *bench) observed(since int) (calls, all int) {
	every := b.faulty.Calls()
	for _, call := range every[since:] {
		if call.Method == "Observe" {
			calls++
		}
	}
	return calls, len(every)
}

// programMany programs VIPs from 10.80.0.0 on, each with one real server, and returns what the
// kernel is to hold of each.
func (b *bench) programMany(count int) []netstate.State {
	states := make([]netstate.State, count)
	for i := range states {
		want := desired(netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 80, byte(i >> 8), byte(i)})}, rs1)
		states[i] = want.State
		b.Program(want)
	}
	return states
}

func TestAnAuditOfManyReadsWhatOthersChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		b.run(t)
		const many = 5 * readWhole
		var keys []netstate.Key
		var states []netstate.State
		for i := range many {
			key := netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 80, byte(i >> 8), byte(i)})}
			keys = append(keys, key)
			want := desired(key, rs1, rs2)
			states = append(states, want.State)
			b.Program(want)
		}
		// The first audit knows what the passes have left.
		time.Sleep(AuditInterval - time.Second)
		synctest.Wait()
		expect(t, b.fake, states...)
		_, since := b.observed(0)
		time.Sleep(AuditInterval)
		synctest.Wait()
		calls, since := b.observed(since)
		if calls != readWhole {
			t.Errorf("an audit of %d read %d whole, want %d", many, calls, readWhole)
		}

		b.fake.Meddle(func(s netstate.State) {
			for _, key := range keys[:3] {
				delete(s.Destinations, destinationOf(key, rs1))
			}
		})
		time.Sleep(AuditInterval)
		synctest.Wait()
		expect(t, b.fake, states...)
		if calls, _ := b.observed(since); calls > readWhole+3 {
			t.Errorf("3 of %d had changed, and an audit read %d", many, calls)
		}

		// Digests do not tell of thresholds, so these come back within a round.
		key := destinationOf(keys[7], rs1)
		b.fake.Meddle(func(s netstate.State) {
			changed := s.Destinations[key]
			changed.Upper++
			s.Destinations[key] = changed
		})
		time.Sleep((many/readWhole + 1) * AuditInterval)
		synctest.Wait()
		expect(t, b.fake, states...)
	})
}

func TestAnAuditFindsAChangeThatOthersTookBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		b.run(t)
		states := b.programMany(5 * readWhole)
		time.Sleep(AuditInterval + time.Second)
		for i, state := range states {
			grown := desired(state.Keys()[0], rs1, rs2)
			states[i] = grown.State
			b.Program(grown)
		}
		synctest.Wait()
		b.fake.Meddle(func(s netstate.State) {
			maps.DeleteFunc(s.Destinations, func(k netstate.DestinationKey, _ netstate.Destination) bool { return k.Addr == rs2 })
		})
		time.Sleep(AuditInterval)
		synctest.Wait()
		expect(t, b.fake, states...)
	})
}

func TestAnAuditThatCannotCompareReadsAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		b.run(t)
		const many = 2 * readWhole
		b.programMany(many)
		b.faulty.Script(func(call kerneltest.Call) kerneltest.Fault {
			if call.Method == "Digests" {
				return kerneltest.Fail
			}
			return kerneltest.None
		})
		time.Sleep(2*AuditInterval - time.Second)
		synctest.Wait()
		_, since := b.observed(0)
		time.Sleep(AuditInterval)
		synctest.Wait()
		if calls, _ := b.observed(since); calls != many {
			t.Errorf("an audit that knew nothing read %d, want all %d", calls, many)
		}
	})
}

// reader is a kernel whose tables take long to read, as with 10,000 VIPs on a slow node.
type reader struct {
	Kernel
	reads   chan time.Time
	reading time.Duration
}

func (r *reader) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	r.reads <- time.Now()
	digests, err := r.Kernel.Digests(ctx)
	time.Sleep(r.reading)
	return digests, err
}

func TestAPassDoesNotWaitForAnAudit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		slow := &reader{Kernel: b.faulty, reads: make(chan time.Time, 100), reading: time.Minute}
		b.kernel = slow
		b.run(t)
		states := b.programMany(2 * readWhole)
		first := <-slow.reads
		changed := desired(netstate.Key{Addr: netip.MustParseAddr("10.80.0.0")}, rs1, rs2)
		states[0] = changed.State
		b.Program(changed)
		synctest.Wait()
		expect(t, b.fake, states...)
		if pause := (<-slow.reads).Sub(first); pause < auditRest*slow.reading {
			t.Errorf("an audit of %v is followed by another after %v", slow.reading, pause)
		}
		// What others change meanwhile comes back with the next audit at the latest.
		b.fake.Meddle(func(s netstate.State) { delete(s.Destinations, destinationOf(changed.Key, rs1)) })
		<-slow.reads
		time.Sleep(slow.reading + time.Second)
		synctest.Wait()
		expect(t, b.fake, states...)
		if err := b.Alive(); err != nil {
			t.Error(err)
		}
	})
}

// looker is a kernel that takes long to say what it holds of each key.
type looker struct {
	Kernel
	each atomic.Int64 // a time.Duration
}

func (l *looker) ObserveAll(ctx context.Context, keys []netstate.Key) ([]netstate.Observation, []error) {
	time.Sleep(time.Duration(len(keys)) * time.Duration(l.each.Load()))
	return l.Kernel.ObserveAll(ctx, keys)
}

func TestAChangeComesBeforeWhatAnAuditLooksAt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, kerneltest.NewFake())
		slow := &looker{Kernel: b.faulty}
		b.kernel = slow
		b.run(t)
		states := b.programMany(10 * readWhole)
		synctest.Wait()
		const each = 40 * time.Millisecond
		slow.each.Store(int64(each))
		// The first audit looks at all: it has nothing to compare with.
		time.Sleep(AuditInterval + time.Second)
		changed := desired(netstate.Key{Addr: netip.MustParseAddr("10.80.0.0")}, rs1, rs2)
		states[0] = changed.State
		b.Program(changed)
		// The pass that is under way, and its own, which may look at as many others.
		time.Sleep((2*readTogether + 2) * each)
		synctest.Wait()
		expect(t, b.fake, states...)
	})
}
