//go:build kernel

package lasthop_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// unrelatedFlows are untranslated UDP flows to another address.
const unrelatedFlows = 200_000

func cpuTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &now)
	return time.Duration(now.Nano())
}

// BenchmarkPodChange reports the median CPU time of each change of a UDP service's pods. It needs root, but no IPVS.
func BenchmarkPodChange(b *testing.B) {
	for name, prefix := range map[string]string{"IPv4": "192.0.2.", "IPv6": "2001:db8::"} {
		b.Run(name, func(b *testing.B) {
			address := func(n int) netip.Addr { return netip.MustParseAddr(fmt.Sprint(prefix, n)) }
			ns := netlab.New(b)
			hop := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
			service := netstate.ServiceKey{Key: netstate.Key{Addr: address(100)}, Protocol: netstate.UDP, Port: 443}
			pods := []netstate.Backend{{Addr: address(21), Port: 443, Weight: 1}, {Addr: address(22), Port: 443, Weight: 1}}
			scale := func(replicas int) time.Duration {
				want := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}}
				if replicas > 0 {
					want.Services = map[netstate.ServiceKey]netstate.Backends{service: {Pods: pods[:replicas]}}
				}
				start := cpuTime()
				setAndWait(b, hop, want)
				return cpuTime() - start
			}
			scale(0)
			addUnrelatedFlows(b, ns, address(2))
			times := map[string][]time.Duration{}
			for b.Loop() {
				for i, change := range []string{"first-added", "second-added", "second-removed", "last-removed"} {
					times[change] = append(times[change], scale([]int{1, 2, 1, 0}[i]))
				}
			}
			for change, all := range times {
				slices.Sort(all)
				b.ReportMetric(1000*all[len(all)/2].Seconds(), "ms/"+change)
			}
		})
	}
}

func setAndWait(t testing.TB, hop *lasthop.LastHop, want netstate.LastHop) {
	t.Helper()
	if err := hop.Set(t.Context(), want); err != nil {
		t.Fatal(err)
	}
	for hop.Flows().Running() {
		time.Sleep(10 * time.Millisecond)
	}
}

func addUnrelatedFlows(b *testing.B, ns *netlab.NS, own netip.Addr) {
	const clients = 4
	ns.Address("lo", netip.PrefixFrom(own, own.BitLen()).String())
	ns.SetSysctl("netfilter/nf_conntrack_udp_timeout", "600")
	for client := range clients {
		if err := ns.Do(func() error {
			socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: own.AsSlice(), Port: 1 + client})
			for port := 0; port < unrelatedFlows/clients && err == nil; port++ {
				_, err = socket.WriteToUDPAddrPort(nil, netip.AddrPortFrom(own, uint16(1024+port)))
			}
			return errors.Join(err, socket.Close())
		}); err != nil {
			b.Fatal(err)
		}
	}
	if got := ns.Sysctl("netfilter/nf_conntrack_count"); got != strconv.Itoa(unrelatedFlows) {
		b.Fatalf("%s flows are tracked, want %d; is nf_conntrack_max too small?", got, unrelatedFlows)
	}
}
