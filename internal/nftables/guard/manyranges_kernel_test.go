//go:build kernel

package guard_test

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Without socket lookups, the guard lets a socket stand for IPVS.
var restrictedUplink = guard.Settings{Uplink: "eth0", Features: guard.Restricted, Missing: nft.Modules{nft.ModuleSocket}}

// The client has the hosts 1 to clientHosts of the VIP's network. lowest and highest stand for the ends of the family.
const clientHosts, lowest, highest = 16, -1, -2

// rangeFixture is a director with one UDP port, and a client with a socket for each of its addresses.
type rangeFixture struct {
	t       *testing.T
	guard   guard.Guard
	nft     *nftables.Conn
	port    netstate.GuardKey
	server  net.PacketConn
	clients map[int]net.Conn
	// sender is the client's MAC address.
	sender net.HardwareAddr
}

func withRangeFixture(t *testing.T, test func(*testing.T, *rangeFixture)) {
	t.Helper()
	for name, text := range map[string]string{"IPv4": "10.1.255.1/16", "IPv6": "2001:db8::ff01/64"} {
		t.Run(name, func(t *testing.T) {
			lan, prefix := netlab.NewNetwork(t), netip.MustParsePrefix(text)
			director, client, target := lan.Host(text), lan.Host(), netip.AddrPortFrom(prefix.Addr(), 53)
			f := &rangeFixture{
				t: t, guard: guardOf(director), nft: &nftables.Conn{NetNS: director.FD()}, clients: map[int]net.Conn{}, sender: client.MAC("eth0"),
				port: netstate.GuardKey{VIP: target.Addr(), Protocol: netstate.UDP, Port: target.Port()},
			}
			f.must(director.Do(func() (err error) {
				f.server, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(target))
				return err
			}))
			t.Cleanup(func() { _ = f.server.Close() })
			for n := 1; n <= clientHosts; n++ {
				client.Address("eth0", netip.PrefixFrom(f.host(n), prefix.Bits()).String())
				f.must(client.Do(func() (err error) {
					f.clients[n], err = net.DialUDP("udp", &net.UDPAddr{IP: f.host(n).AsSlice()}, net.UDPAddrFromAddrPort(target))
					return err
				}))
				t.Cleanup(func() { _ = f.clients[n].Close() })
			}
			client.Neighbor("eth0", target.Addr().String(), director.MAC("eth0"))
			ensure(t, f.guard, restrictedUplink)
			f.must(f.guard.Change(t.Context(), add(netstate.GuardKey{VIP: f.port.VIP}), add(f.port)))
			test(t, f)
		})
	}
}

func (f *rangeFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *rangeFixture) host(n int) netip.Addr {
	address := f.port.VIP.AsSlice()
	switch n {
	case lowest:
		clear(address)
	case highest:
		address = slices.Repeat([]byte{0xff}, len(address))
	default:
		copy(address[len(address)-2:], []byte{byte(n >> 8), byte(n)})
	}
	return nft.ParseAddress(address)
}

// refuse replaces the refused ranges, and checks that the guard reads them back.
func (f *rangeFixture) refuse(ranges [][2]int) {
	f.t.Helper()
	var changes []netstate.GuardChange
	k := f.port
	for _, k.Refused = range f.listed() {
		changes = append(changes, netstate.GuardChange{Verb: netstate.Del, Entry: k})
	}
	var want []netstate.ClientRange
	for _, r := range ranges {
		k.Refused = netstate.NewClientRange(f.host(r[0]), f.host(r[1]))
		changes, want = append(changes, add(k)), append(want, k.Refused)
	}
	f.must(f.guard.Change(f.t.Context(), changes...))
	slices.Sort(want)
	if diff := cmp.Diff(want, f.listed()); diff != "" {
		f.t.Fatalf("refused clients (-written +listed):\n%s", diff)
	}
}

func (f *rangeFixture) listed() (clients []netstate.ClientRange) {
	f.t.Helper()
	entries, err := f.guard.List(f.t.Context())
	f.must(err)
	for _, k := range entries {
		if k.Refused != "" {
			clients = append(clients, k.Refused)
		}
	}
	return clients
}

func (f *rangeFixture) chain(prefix string) *nftables.Chain {
	f.t.Helper()
	chains, err := f.nft.ListChains()
	f.must(err)
	return chains[slices.IndexFunc(chains, func(c *nftables.Chain) bool { return strings.HasPrefix(c.Name, prefix) })]
}

func (f *rangeFixture) send(host int) error {
	_, err := f.clients[host].Write([]byte{byte(host)})
	return err
}

// receive returns the host that has sent the next datagram.
func (f *rangeFixture) receive() (int, error) {
	data := make([]byte, 1)
	_ = f.server.SetReadDeadline(time.Now().Add(10 * time.Second))
	_, _, err := f.server.ReadFrom(data)
	return int(data[0]), err
}

// wantOnlyLookupsAdmit checks which hosts are admitted, and that no packet reaches the rule of a single range.
func (f *rangeFixture) wantOnlyLookupsAdmit(want []int) {
	f.t.Helper()
	chain := f.chain("refuse-")
	f.nft.AddRule(&nftables.Rule{Table: chain.Table, Chain: chain, Exprs: nft.Drop()})
	f.must(f.nft.Flush())
	before, err := nft.CountedPackets(f.nft, chain, "all refused clients")
	f.must(err)
	for n := 1; n <= clientHosts; n++ {
		f.must(f.send(n))
	}
	var got []int
	for range want {
		host, err := f.receive()
		f.must(err)
		got = append(got, host)
	}
	slices.Sort(got)
	dropped, wantDropped := 0, clientHosts-len(want)
	for deadline := time.Now().Add(5 * time.Second); dropped < wantDropped && time.Now().Before(deadline); {
		after, err := nft.CountedPackets(f.nft, chain, "all refused clients")
		f.must(err)
		dropped = int(after - before)
	}
	if !slices.Equal(got, want) || dropped != wantDropped {
		f.t.Errorf("the lookups admit %v and drop %d packets, want %v and %d", got, dropped, want, wantDropped)
	}
}

// underTraffic checks that host 1 loses no datagram during an event, and that none from host 2 arrives.
func (f *rangeFixture) underTraffic(event func()) {
	f.t.Helper()
	var done atomic.Bool
	var traffic sync.WaitGroup
	defer traffic.Wait()
	defer done.Store(true)
	traffic.Go(func() {
		for !done.Load() {
			sendErr := errors.Join(f.send(2), f.send(1))
			if host, err := f.receive(); host != 1 || err != nil || sendErr != nil {
				f.t.Errorf("the next datagram is from host %d, want 1: %v", host, errors.Join(sendErr, err))
				return
			}
		}
	})
	event()
}

// evenHosts returns a range for each of the first even hosts.
func evenHosts(count int) (ranges [][2]int) {
	for n := 1; n <= count; n++ {
		ranges = append(ranges, [2]int{2 * n, 2 * n})
	}
	return ranges
}

var oddHosts = []int{1, 3, 5, 7, 9, 11, 13, 15}

func TestManySourceRangesAreLookedUp(t *testing.T) {
	withRangeFixture(t, func(t *testing.T, f *rangeFixture) {
		t.Helper()
		for _, tc := range []struct {
			name     string
			refused  [][2]int
			admitted []int
		}{
			{"separate", evenHosts(255), oddHosts},
			{"too many for one message", evenHosts(1000), oddHosts},
			{"overlapping, nested and adjacent", [][2]int{{2, 5}, {4, 6}, {7, 7}, {9, 14}, {10, 11}, {9, 9}}, []int{1, 8, 15, 16}},
			{"from the lowest address", [][2]int{{lowest, 9}, {11, 11}, {13, 13}, {15, 15}, {20, 30}}, []int{10, 12, 14, 16}},
			{"to the highest address", [][2]int{{2, 2}, {4, 4}, {6, 6}, {8, highest}, {10, 12}, {14, highest}}, []int{1, 3, 5, 7}},
			{"all addresses", [][2]int{{lowest, 2}, {3, 4}, {5, 6}, {7, 8}, {9, highest}}, nil},
		} {
			t.Log(tc.name)
			f.refuse(tc.refused)
			f.wantOnlyLookupsAdmit(tc.admitted)
		}
	})
}

func TestChangeOfSourceRangesHasNoGap(t *testing.T) {
	withRangeFixture(t, func(_ *testing.T, f *rangeFixture) {
		f.refuse(evenHosts(1))
		// These rules make it likely that a packet is in the chain when a transaction commits.
		prerouting := f.chain("prerouting")
		for range 10 {
			f.nft.InsertRule(&nftables.Rule{Table: prerouting.Table, Chain: prerouting, Exprs: slices.Repeat(nft.Counter(), 128)})
			f.must(f.nft.Flush())
		}
		f.underTraffic(func() {
			for _, count := range slices.Repeat([]int{255, 254, 2}, 4) {
				f.refuse(evenHosts(count))
			}
		})
	})
}

// The chains of 0.9.0 are the current ones without the lookups.
func TestUpgradeAddsLookupsToSourceRanges(t *testing.T) {
	withRangeFixture(t, func(t *testing.T, f *rangeFixture) {
		t.Helper()
		f.refuse(evenHosts(255))
		f.underTraffic(func() {
			for _, chain := range []*nftables.Chain{f.chain("refuse-"), f.chain("sample-refusal")} {
				rules, err := f.nft.GetRules(chain.Table, chain)
				f.must(err)
				for _, r := range rules {
					if slices.ContainsFunc(r.Exprs, func(e expr.Any) bool { _, is := e.(*expr.Lookup); return is }) {
						f.must(f.nft.DelRule(r))
					}
				}
			}
			f.must(f.nft.Flush())
			newProcess := restrictedUplink
			newProcess.Features = 0
			ensure(t, f.guard, newProcess)
		})
		f.wantOnlyLookupsAdmit(oddHosts)
	})
}
