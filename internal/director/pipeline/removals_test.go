package pipeline

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

var addr = cmpopts.EquateComparable(netip.Addr{})

func TestProbesAreChargedToTheirNamespaceAfterRestart(t *testing.T) {
	service, probe := netstate.ServiceKey{Port: 80}, health.Probe{Target: health.Target{Type: health.TCP, Port: 80}}
	desired := plan.Desired{
		Stored: plan.Stored{
			Owners: map[netstate.ServiceKey]types.NamespacedName{service: {Namespace: "shop", Name: "web"}},
			Checks: map[netstate.DestinationKey][]plan.Check{{Service: service}: {{Probe: probe}}},
		},
	}
	if got := probes(checkpoint.KeyOf(desired.Stored).Plan())[probe]; got != "shop" {
		t.Errorf("the probe is charged to %q", got)
	}
}

// fixture is a removals with a fake API server and kernel.
type fixture struct {
	*removals
	mu        sync.Mutex
	keys      []netstate.Key
	desired   map[netstate.Key]struct{}
	err       error
	lists     int
	withdrawn []netstate.Key
}

func vips(n int) []netstate.Key {
	keys := make([]netstate.Key, n)
	for i := range keys {
		keys[i] = netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})}
	}
	return keys
}

// newFixture starts with keys that are all programmed and desired.
func newFixture(t *testing.T, keys []netstate.Key) *fixture {
	t.Helper()
	g := &fixture{keys: slices.Clone(keys), desired: map[netstate.Key]struct{}{}}
	for _, key := range keys {
		g.desired[key] = struct{}{}
	}
	g.removals = newRemovals(func(context.Context) (map[netstate.Key]struct{}, error) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.lists++
		return g.desired, g.err
	}, func() []netstate.Key {
		g.mu.Lock()
		defer g.mu.Unlock()
		return slices.Clone(g.keys)
	}, func(key netstate.Key) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.withdrawn = append(g.withdrawn, key)
		g.keys = slices.DeleteFunc(g.keys, func(k netstate.Key) bool { return k == key })
	}, slog.New(slog.DiscardHandler))
	ctx, end := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { g.run(ctx) })
	t.Cleanup(func() { end(); running.Wait() })
	return g
}

// delete deletes keys from the API server and requests their removal.
func (g *fixture) delete(keys ...netstate.Key) {
	g.mu.Lock()
	desired := map[netstate.Key]struct{}{}
	for key := range g.desired {
		if !slices.Contains(keys, key) {
			desired[key] = struct{}{}
		}
	}
	g.desired = desired
	g.mu.Unlock()
	for _, key := range keys {
		g.request(key)
	}
}

func (g *fixture) removed() []netstate.Key {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.SortedFunc(slices.Values(g.withdrawn), netstate.Key.Compare)
}

func (g *fixture) set(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
}

func TestFirstRemovalNeedsConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := vips(10)
		g := newFixture(t, keys)
		g.delete(keys[0])
		time.Sleep(removal.BatchWindow + removal.ConfirmDelay - time.Millisecond)
		synctest.Wait()
		if len(g.removed()) > 0 {
			t.Fatal("removed without confirmation")
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if diff := cmp.Diff(keys[:1], g.removed(), addr); diff != "" {
			t.Errorf("removed (-want +got):\n%s", diff)
		}
		// From now on a small removal needs no confirmation.
		g.delete(keys[1])
		time.Sleep(removal.BatchWindow)
		synctest.Wait()
		if diff := cmp.Diff(keys[:2], g.removed(), addr); diff != "" {
			t.Errorf("removed (-want +got):\n%s", diff)
		}
		// Removing more than half still does.
		g.delete(keys[2:8]...)
		time.Sleep(removal.ConfirmDelay)
		synctest.Wait()
		if len(g.removed()) != 2 {
			t.Error("a mass removal proceeded without confirmation")
		}
		time.Sleep(removal.BatchWindow)
		synctest.Wait()
		if len(g.removed()) != 8 || g.lists != 2 {
			t.Errorf("%d removed after %d lists", len(g.removed()), g.lists)
		}
	})
}

func TestNothingIsRemovedDuringAPIServerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := vips(3)
		g := newFixture(t, keys)
		g.set(func() { g.err = errors.New("connection refused") })
		g.delete(keys...)
		time.Sleep(time.Hour)
		synctest.Wait()
		if len(g.removed()) > 0 {
			t.Fatal("removed without a response")
		}
		g.set(func() { g.err = nil })
		time.Sleep(removal.ConfirmDelay)
		synctest.Wait()
		if len(g.removed()) != 3 {
			t.Errorf("removed: %v", g.removed())
		}
	})
}

func TestCanceledRemovalKeepsVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := vips(4)
		g := newFixture(t, keys)
		g.delete(keys[0], keys[1])
		time.Sleep(2 * removal.BatchWindow)
		g.cancel(keys[0])
		time.Sleep(time.Minute)
		synctest.Wait()
		if diff := cmp.Diff(keys[1:2], g.removed(), addr); diff != "" {
			t.Errorf("removed (-want +got):\n%s", diff)
		}
	})
}

func TestUnprogrammedVIPIsNotRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newFixture(t, vips(2))
		g.delete(vips(3)[2]) // The VIP of a rejected VirtualServer.
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(g.removed()) > 0 || g.lists > 0 {
			t.Errorf("removed %v after %d lists", g.removed(), g.lists)
		}
	})
}

func TestResetRequiresConfirmationAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := vips(10)
		g := newFixture(t, keys)
		g.delete(keys[0])
		time.Sleep(time.Minute)
		g.delete(keys[1])
		g.reset()
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(g.removed()) != 1 {
			t.Errorf("removed: %v", g.removed())
		}
		g.delete(keys[2])
		time.Sleep(removal.ConfirmDelay)
		synctest.Wait()
		if len(g.removed()) != 1 {
			t.Error("the first removal after a reset proceeded without confirmation")
		}
	})
}

func TestResetDiscardsPendingConfirmation(t *testing.T) {
	const listDuration = 2 * time.Second
	for name, resetAfter := range map[string]time.Duration{
		"before the list": removal.BatchWindow + removal.ConfirmDelay/2,
		"during the list": removal.BatchWindow + removal.ConfirmDelay + listDuration/2,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				keys := vips(10)
				g := newFixture(t, keys)
				list := g.listDesired
				g.listDesired = func(ctx context.Context) (map[netstate.Key]struct{}, error) {
					time.Sleep(listDuration)
					return list(ctx)
				}
				g.delete(keys[0])
				time.Sleep(resetAfter)
				g.reset()
				time.Sleep(time.Minute)
				g.delete(keys[1])
				time.Sleep(removal.ConfirmDelay)
				synctest.Wait()
				if len(g.removed()) > 0 {
					t.Errorf("removed %v without confirmation", g.removed())
				}
				time.Sleep(time.Minute)
				synctest.Wait()
				if diff := cmp.Diff(keys[1:2], g.removed(), addr); diff != "" {
					t.Errorf("removed (-want +got):\n%s", diff)
				}
			})
		})
	}
}

// No VIP is removed as long as the confirming list has it.
func TestOneIncompleteListRemovesNothing(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		keys := vips(rapid.IntRange(1, 40).Draw(rt, "VIPs"))
		missing := rapid.SliceOfNDistinct(rapid.SampledFrom(keys), len(keys)/2+1, len(keys), rapid.ID[netstate.Key]).Draw(rt, "missing")
		pauses := rapid.SliceOfN(rapid.IntRange(0, 300), len(missing), len(missing)).Draw(rt, "pauses in ms")
		warm := rapid.Bool().Draw(rt, "not the first round")
		synctest.Test(t, func(t *testing.T) {
			g := newFixture(t, keys)
			if warm {
				g.guard.Confirmed()
			}
			// All requests arrive within one batch.
			left := removal.BatchWindow
			for i, key := range missing {
				g.request(key)
				pause := min(time.Duration(pauses[i])*time.Millisecond, left-time.Millisecond)
				left -= pause
				time.Sleep(pause)
			}
			time.Sleep(time.Hour)
			synctest.Wait()
			if len(g.removed()) > 0 {
				rt.Fatalf("%d of %d removed: %v", len(g.removed()), len(keys), g.removed())
			}
		})
	})
}

func TestDeletionDuringConfirmationIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := vips(10)
		g := newFixture(t, keys)
		list := g.listDesired
		g.listDesired = func(ctx context.Context) (map[netstate.Key]struct{}, error) {
			defer g.delete(keys[8])
			return list(ctx)
		}
		g.delete(keys[:8]...)
		time.Sleep(time.Minute)
		if diff := cmp.Diff(keys[:9], g.removed(), addr); diff != "" {
			t.Errorf("withdrawn VIPs (-want +got):\n%s", diff)
		}
	})
}
