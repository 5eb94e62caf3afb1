package agent

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

func TestSignalsCoalesceAndAreNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signal, requests := wakeup.NewSignal(), make(chan struct{}, 200)
		for range 100 {
			signal.Notify()
		}
		if err := signalSource(signal, func(queue) { requests <- struct{}{} }).Start(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		signal.Notify()
		synctest.Wait()
		if len(requests) != 2 {
			t.Errorf("%d requests, want 2", len(requests))
		}
	})
}

func TestDeferredWatchStartsOnceWhenNeeded(t *testing.T) {
	f := newFixture(t)
	starts, startErr := 0, errors.New("no such kind")
	watches := deferredWatches{{func(v1alpha1.VirtualServer) bool { return true }, func() error { starts++; return startErr }}}
	expect := func(wantStarts int, wantErr error) {
		t.Helper()
		if err := watches.startNeeded(t.Context(), f.api); starts != wantStarts || !errors.Is(err, wantErr) {
			t.Errorf("startNeeded() = %v after %d starts, want %v after %d", err, starts, wantErr, wantStarts)
		}
	}
	expect(0, nil)
	f.create(selectorServer("web", "web"))
	expect(1, startErr)
	startErr = nil
	expect(2, nil)
	expect(2, nil)
}

func TestOnlyUnrelatedVirtualServersWait(t *testing.T) {
	at := func(service string, addresses ...v1alpha1.IPAddress) *v1alpha1.VirtualServer {
		return &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{Addresses: addresses, ServiceName: service}}
	}
	var inUse vipSet
	inUse.update([]plan.Snapshot{{VirtualServers: []v1alpha1.VirtualServer{*at("web", "192.0.2.1"), *at("", "192.0.2.1", "192.0.2.2")}}})
	for vs, want := range map[*v1alpha1.VirtualServer]time.Duration{
		at("", "192.0.2.3"): unrelatedDelay, at("shop", "192.0.2.3"): batchDelay, at("", "192.0.2.3", "192.0.2.2"): batchDelay,
	} {
		if got := inUse.delayFor(vs); got != want {
			t.Errorf("delay for %+v = %s, want %s", vs.Spec, got, want)
		}
	}
}
