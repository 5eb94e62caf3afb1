//go:build kernel

package kernel_test

import (
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Concurrent calls on one moby/ipvs handle would block forever.
func TestConcurrentObserveDoesNotBlock(t *testing.T) {
	ns := node(t)
	client := open(t, ns)
	prepare(t, client, guarded)
	want := kerneltest.Parse(t, web4)
	reconcile(t, client, want)
	key := want.Keys()[0]
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10 {
				if _, err := client.Observe(t.Context(), key); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

// Concurrent callers of moby/ipvs usually block, because each discards the others' replies. The
// timeout in package ipvs relies on Close to unblock them.
func TestClosingAMobyHandleUnblocksItsCallers(t *testing.T) {
	ns := node(t)
	h, err := libipvs.New(ns.Path())
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 200 {
				if _, err := h.GetServices(); err != nil {
					return
				}
			}
		})
	}
	go func() {
		all.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
	}
	h.Close()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Error("closing the handle does not unblock its callers")
	}
}

func TestObserveOmitsADeletedService(t *testing.T) {
	ns := node(t)
	client := open(t, ns)
	prepare(t, client, guarded)
	want := kerneltest.Parse(t, web4)
	reconcile(t, client, want)
	raw := rawIPVS(t, ns)
	service := &libipvs.Service{
		Address: net.ParseIP(vip4).To4(), Protocol: unix.IPPROTO_TCP, Port: 80, AddressFamily: unix.AF_INET,
	}
	if err := raw.DelService(service); err != nil {
		t.Fatal(err)
	}
	// The kernel returns an empty list and no error.
	if list, err := raw.GetDestinations(service); err != nil || len(list) != 0 {
		t.Fatalf("GetDestinations() = %v, %v", list, err)
	}
	got := observe(t, client, want.Keys()[0])
	if len(got.Services) != 0 || len(got.Destinations) != 0 {
		t.Errorf("observed %v", got)
	}
	reconcile(t, client, want)
	wantState(t, client, want)
}

func TestTheCostOfOneKeyDoesNotGrowWithTheTable(t *testing.T) {
	ns := node(t)
	client := open(t, ns)
	prepare(t, client, guarded)
	one := kerneltest.Parse(t, web4)
	reconcile(t, client, one)
	cost := func() time.Duration {
		best := time.Hour
		for range 20 {
			began := time.Now()
			observe(t, client, one.Keys()[0])
			best = min(best, time.Since(began))
		}
		return best
	}
	alone := cost()
	many := netstate.New()
	for i := range 200 {
		vip := fmt.Sprintf("198.51.%d.%d", 100, 1+i)
		other := kerneltest.Parse(t, fmt.Sprintf("guard %[1]s\nguard TCP %[1]s:80\naddress %[1]s dev dummy-lvs\n"+
			"service TCP %[1]s:80 rr\ndestination TCP %[1]s:80 192.0.2.21:80 DR weight 1", vip))
		for _, op := range netstate.Diff(netstate.New(), other) {
			many.Apply(op)
		}
	}
	apply(t, client, netstate.Diff(netstate.New(), many)...)
	among := cost()
	// Retry, in case the host was busy.
	for end := time.Now().Add(time.Minute); among > 3*alone && time.Now().Before(end); {
		among = min(among, cost())
	}
	t.Logf("observing one key: %s alone, %s among 200", alone, among)
	if among > 3*alone {
		t.Errorf("observing one key took %s alone and %s among 200", alone, among)
	}
}
