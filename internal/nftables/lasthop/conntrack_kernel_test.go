//go:build kernel

package lasthop_test

import (
	"errors"
	"net"
	"net/netip"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// peakHeap returns the peak growth of the live heap while work runs.
func peakHeap(work func()) (growth int64) {
	defer debug.SetGCPercent(debug.SetGCPercent(20))
	live := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	runtime.GC()
	before, done := live(), make(chan struct{})
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); ; {
			growth = max(growth, live()-before)
			select {
			case <-done:
				return
			case <-tick:
			}
		}
	})
	work()
	close(done)
	sampling.Wait()
	return growth
}

func TestDeletingFlowsStreamsConntrackTable(t *testing.T) {
	const ports, clients = 100, 70
	ns := netlab.New(t)
	ns.Dummy("eth0")
	ns.Address("eth0", "192.0.2.2/24")
	vip, pod, other := netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("192.0.2.21"), netip.MustParseAddr("192.0.2.22")
	// Port 1 goes to first, and all others go to pod.
	with := func(first netip.Addr) netstate.LastHop {
		hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
		for port := uint16(1); port <= ports; port++ {
			service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.UDP, Port: port}
			hop.Delivered[service] = netstate.Present{}
			hop.Services[service] = netstate.Backends{Pods: []netstate.Backend{{Addr: first, Port: port, Weight: 1}}}
			first = pod
		}
		return hop
	}
	hop := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
	if err := hop.Set(t.Context(), with(pod)); err != nil {
		t.Fatal(err)
	}
	ns.SetSysctl("netfilter/nf_conntrack_udp_timeout", "600")
	if err := ns.Do(func() (err error) {
		for client := range clients {
			conn, failed := net.ListenUDP("udp4", &net.UDPAddr{Port: 10000 + client})
			if failed != nil {
				return failed
			}
			for port := uint16(1); port <= ports && err == nil; port++ {
				_, err = conn.WriteToUDPAddrPort(nil, netip.AddrPortFrom(vip, port))
			}
			err = errors.Join(err, conn.Close())
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if got := ns.Sysctl("netfilter/nf_conntrack_count"); got != "7000" {
		t.Fatalf("%s flows are tracked, want 7000", got)
	}

	growth := peakHeap(func() {
		if err := hop.Set(t.Context(), with(other)); err != nil {
			t.Error(err)
		}
		if !hop.Flows().Running() {
			t.Error("Set waited for the cleanup")
		}
		for hop.Flows().Running() {
			time.Sleep(time.Millisecond)
		}
	})
	t.Logf("the live heap grew by %d kB", growth>>10)
	// The whole table is 1.5 MB in netlink format.
	if growth > 1<<20 {
		t.Errorf("the live heap grew by %d kB, want 1 MB at most", growth>>10)
	}
	if got := ns.Sysctl("netfilter/nf_conntrack_count"); got != "6930" {
		t.Errorf("%s flows are left, want all but the 70 of port 1", got)
	}
}
