//go:build kernel

package guard_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// limitFixture is a director with one UDP port, a client on its uplink, and a pod on another interface.
type limitFixture struct {
	t                     *testing.T
	guard                 guard.Guard
	port                  netstate.GuardKey
	director, client, pod *netlab.NS
}

// forEachFamily runs a test with an IPv4 and an IPv6 VIP.
func forEachFamily(t *testing.T, test func(*testing.T, *limitFixture)) {
	t.Helper()
	for name, tc := range map[string]struct{ vip, client, gateway, pod string }{
		"IPv4": {"192.0.2.100/24", "192.0.2.10/24", "198.51.100.1/24", "198.51.100.2/24"},
		"IPv6": {"2001:db8::100/64", "2001:db8::10/64", "2001:db8:1::1/64", "2001:db8:1::2/64"},
	} {
		t.Run(name, func(t *testing.T) {
			lan, pods := netlab.NewNetwork(t), netlab.NewNetwork(t)
			f := &limitFixture{t: t, director: lan.Host(tc.vip), client: lan.Host(tc.client), pod: pods.Host(tc.pod)}
			pods.Attach(f.director, "cni0", tc.gateway)
			address, gateway := netip.MustParsePrefix(tc.vip).Addr(), netip.MustParsePrefix(tc.gateway).Addr().String()
			f.client.Neighbor("eth0", address.String(), f.director.MAC("eth0"))
			f.pod.Neighbor("eth0", gateway, f.director.MAC("cni0"))
			f.pod.Gateway(gateway)
			f.guard = guardOf(f.director)
			f.port = netstate.GuardKey{VIP: address, Protocol: netstate.UDP, Port: 53}
			ensure(t, f.guard, guard.Settings{Uplink: "eth0", Features: guard.Limited | guard.Proxied})
			f.change(add(netstate.GuardKey{VIP: address}), add(f.port))
			test(t, f)
		})
	}
}

func add(k netstate.GuardKey) netstate.GuardChange {
	return netstate.GuardChange{Verb: netstate.Add, Entry: k}
}

func (f *limitFixture) change(changes ...netstate.GuardChange) {
	f.t.Helper()
	if err := f.guard.Change(f.t.Context(), changes...); err != nil {
		f.t.Fatal(err)
	}
}

func (f *limitFixture) limit(rate uint32) netstate.GuardKey {
	k := f.port
	k.Limit = netstate.Limit{PerSecond: rate, Of: netstate.ServicePort{Protocol: k.Protocol, Number: k.Port}}
	return k
}

// send sends one datagram from each of count ports, starting at first.
func (f *limitFixture) send(from *netlab.NS, first, count int) {
	f.t.Helper()
	to := net.UDPAddrFromAddrPort(netip.AddrPortFrom(f.port.VIP, f.port.Port))
	err := from.Do(func() error {
		for port := first; port < first+count; port++ {
			conn, err := net.DialUDP("udp", &net.UDPAddr{Port: port}, to)
			if err != nil {
				return err
			}
			_, err = conn.Write([]byte("x"))
			_ = conn.Close()
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *limitFixture) dropped(limit netstate.GuardKey) uint64 {
	f.t.Helper()
	dropped, err := f.guard.Dropped([]netstate.GuardKey{limit})
	if err != nil {
		f.t.Fatal(err)
	}
	return dropped[0]
}

func TestPodsThatTheProxyHandlesDoNotUseUpTheLimit(t *testing.T) {
	forEachFamily(t, func(t *testing.T, f *limitFixture) {
		limit, internal := f.limit(10), f.port
		internal.Internal = true
		f.change(add(limit), add(internal))
		f.send(f.pod, 10000, 200)
		f.send(f.client, 10000, 5)
		if dropped := f.dropped(limit); dropped != 0 {
			t.Errorf("%d flows were dropped, although the external client stayed within the limit", dropped)
		}
		f.send(f.client, 20000, 200)
		if f.dropped(limit) == 0 {
			t.Error("the external client is not limited")
		}
	})
}

func TestLimitOfDelegatedServiceAppliesToEveryInterface(t *testing.T) {
	forEachFamily(t, func(t *testing.T, f *limitFixture) {
		limit, proxied := f.limit(10), f.port
		proxied.Proxied = true
		f.change(add(limit), add(proxied))
		f.send(f.pod, 10000, 200)
		if f.dropped(limit) == 0 {
			t.Error("the pod is not limited")
		}
	})
}
