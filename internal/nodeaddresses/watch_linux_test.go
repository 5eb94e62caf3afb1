package nodeaddresses

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// fakeKernel is an in-memory Kernel.
type fakeKernel struct {
	mu      sync.Mutex
	all     []Address
	err     error
	changes wakeup.Signal
	watched int
}

func (k *fakeKernel) List() ([]Address, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.all), k.err
}

func (k *fakeKernel) Watch(ctx context.Context) (<-chan struct{}, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	changes := make(chan struct{}, 1)
	k.changes = changes
	k.watched++
	context.AfterFunc(ctx, func() { k.end(changes) })
	return changes, nil
}

// end closes a watch unless it is already closed.
func (k *fakeKernel) end(changes chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.changes == changes {
		close(changes)
		k.changes = nil
	}
}

func (k *fakeKernel) set(err error, all ...Address) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.all, k.err = all, err
	k.changes.Notify()
}

func TestWatcherFollowsKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{all: on("eth0", "192.168.11.31/24")}
		signals := 0
		w := &Watcher{Kernel: k, Changed: func() { signals++ }, Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() { w.Run(ctx); close(ended) }()
		check := func(times int, want string) {
			t.Helper()
			time.Sleep(time.Second)
			synctest.Wait()
			if got := w.Addresses(); len(got) != 1 || got[0].String() != want || signals != times {
				t.Errorf("addresses are %v after %d changes, want %s after %d", got, signals, want, times)
			}
		}
		check(1, "192.168.11.31/24")
		k.set(nil, on("eth0", "192.168.11.32/24")...)
		check(2, "192.168.11.32/24")
		// A change that does not affect the node's own addresses is not signaled.
		k.set(nil, append(on("eth0", "192.168.11.32/24"), on("lo", "192.168.11.200/32")...)...)
		check(2, "192.168.11.32/24")
		// A failed list is retried, and the previous addresses stay.
		k.set(errors.New("no buffer space"))
		check(2, "192.168.11.32/24")
		k.set(nil, on("eth0", "192.168.11.33/24")...)
		time.Sleep(retryInterval)
		check(3, "192.168.11.33/24")
		// A watch that ends is restarted.
		k.end(k.changes)
		k.set(nil, on("eth0", "192.168.11.34/24")...)
		time.Sleep(retryInterval)
		check(4, "192.168.11.34/24")
		cancel()
		<-ended
	})
}

// The standard library is the reference.
func TestNetlinkListsAllAddresses(t *testing.T) {
	listed, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	var want []netip.Prefix
	for _, address := range listed {
		want = append(want, netip.MustParsePrefix(address.String()))
	}
	all, err := rtnetlink{}.List()
	if err != nil {
		t.Fatal(err)
	}
	var got []netip.Prefix
	for _, a := range all {
		if a.Interface == "" {
			t.Errorf("%s is on no interface", a.Prefix)
		}
		got = append(got, a.Prefix)
	}
	slices.SortFunc(want, netip.Prefix.Compare)
	slices.SortFunc(got, netip.Prefix.Compare)
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("List() = %v, want %v", got, want)
	}
}
