//go:build kernel

package programmer

import (
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// serversEach is the number of real servers of each VIP.
const serversEach = 10

func manyPlans(count int) []plan.Desired {
	var servers []netip.Addr
	for i := range serversEach {
		servers = append(servers, netip.AddrFrom4([4]byte{192, 168, 11, byte(100 + i)}))
	}
	plans := make([]plan.Desired, count)
	for i := range plans {
		plans[i] = plantest.Plan(netstate.Key{Addr: netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})}, servers...)
	}
	return plans
}

// writeRaw programs the plans as ipvsadm -R does, with one command for each entry.
func writeRaw(t *testing.T, ns *netlab.NS, plans []plan.Desired) time.Duration {
	t.Helper()
	handle, err := ipvs.New(ns.Path())
	if err != nil {
		t.Fatal(err)
	}
	defer handle.Close()
	began := time.Now()
	for _, desired := range plans {
		service := &ipvs.Service{
			AddressFamily: unix.AF_INET, Protocol: unix.IPPROTO_TCP, Address: net.IP(desired.Key.Addr.AsSlice()), Port: 80,
			SchedName: "wrr", Netmask: 0xffffffff,
		}
		if err := handle.NewService(service); err != nil {
			t.Fatal(err)
		}
		for k := range desired.State.Destinations {
			err := handle.NewDestination(service, &ipvs.Destination{
				AddressFamily: unix.AF_INET, Address: net.IP(k.Addr.AsSlice()), Port: 80, Weight: 1, ConnectionFlags: ipvs.ConnFwdDirectRoute,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return time.Since(began)
}

// TestManyVIPs logs the cost of programming relative to plain IPVS commands. It asserts no time,
// because timings in an emulated guest mean little.
func TestManyVIPs(t *testing.T) {
	for _, count := range []int{10, 500, 2000} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			plans := manyPlans(count)
			raw := writeRaw(t, netlab.New(t), plans)
			ns := netlab.New(t)
			ns.Dummy("eth0")
			ns.Address("eth0", directorAddr+"/24")
			began := time.Now()
			w, client := startWorker(t, ns, plans...)
			took := time.Since(began)
			t.Logf("%d VIPs with %d servers: %s, %.1f times the %s of the bare commands", count, serversEach, took, took.Seconds()/raw.Seconds(), raw)
			if _, services, destinations, _ := w.Store.Counts(); services != count || destinations != serversEach*count {
				t.Errorf("the kernel has %d services with %d destinations", services, destinations)
			}
			var memory runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&memory)
			began = time.Now()
			if _, err := client.Keys(t.Context()); err != nil {
				t.Fatal(err)
			}
			t.Logf("%d MB in use; reading the tables takes %s", memory.HeapAlloc>>20, time.Since(began))
		})
	}
}
