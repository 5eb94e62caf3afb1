//go:build kernel

package vipprobe_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The probe goes directly to a real server, as a forwarded packet would. Only a server that has the
// VIP and listens on it is Reached.
func TestProbeRealServer(t *testing.T) {
	l := newLab(t, "", 21)
	listening := l.listen(l.server)
	open := func(server *netlab.NS, port uint16) map[string]vipprobe.State {
		t.Helper()
		prober := vipprobe.Prober{
			Node: "lb-2", Interface: l.prober.Link("eth0").Attrs().Index, MAC: l.prober.MAC("eth0"),
			Addresses: []netip.Prefix{netip.MustParsePrefix("192.0.2.3/24"), netip.MustParsePrefix("2001:db8::3/64")},
		}
		var asked []netstate.ServiceKey
		for _, vip := range []string{vip4, vip6} {
			asked = append(asked, netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: netstate.TCP, Port: port})
		}
		found := map[string]vipprobe.State{}
		l.must("probing the VIPs", l.prober.Do(func() error {
			results, err := prober.Probe(t.Context(), vipprobe.Director{Node: "rs", MAC: server.MAC("eth0"), IsServer: true}, asked)
			for _, r := range results {
				found[r.Service.Key.Addr.String()] = r.State
			}
			return err
		}))
		return found
	}
	want := func(what string, got map[string]vipprobe.State, states ...vipprobe.State) {
		t.Helper()
		for _, state := range states {
			if cmp.Equal(map[string]vipprobe.State{vip4: state, vip6: state}, got) {
				return
			}
		}
		t.Errorf("%s: %v, want one of %v", what, got, states)
	}
	want("a server with the VIP", open(l.server, 80), vipprobe.Reached)
	if listening() {
		t.Error("the server's application accepted a probe connection")
	}
	want("another port", open(l.server, 81), vipprobe.Refused)
	// The client's host lacks the VIP, but listens on all addresses.
	l.listen(l.client)
	want("a host without the VIP", open(l.client, 80), vipprobe.Dropped)
	l.client.SetSysctl("ipv4/ip_forward", "1")
	l.client.SetSysctl("ipv6/conf/all/forwarding", "1")
	for _, vip := range []string{vip4, vip6} {
		l.client.Neighbor("eth0", vip, net.HardwareAddr(l.prober.MAC("eth0")))
	}
	want("a router without the VIP", open(l.client, 80), vipprobe.RoutedBack, vipprobe.Refused, vipprobe.Dropped)
}
