//go:build kernel

package modules

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/ping"
)

const (
	monitorIPv4, monitorIPv6 = "198.18.0.1/16", "2001:db8::1/64"
	manyHosts                = 1000
)

// limitBuffers sets the defaults of most kernels.
func limitBuffers(t *testing.T) {
	setSysctl(t, "net/core/rmem_max", "212992")
	setSysctl(t, "net/core/wmem_max", "212992")
}

// countingLink starts a round of a monitor for each receive, because the length of one depends on the emulator.
type countingLink struct {
	*neighbor.Poller

	rounds chan struct{}
	ended  <-chan struct{}
}

func (l countingLink) Refresh() (index int, own []netip.Prefix) {
	select {
	case l.rounds <- struct{}{}:
	case <-l.ended:
	}
	return l.Poller.Refresh()
}

func newPoller(director *netlab.NS) *neighbor.Poller {
	begun := time.Now()
	prober := neighbor.New("eth0", func() time.Duration { return time.Since(begun) })
	prober.SetLink(neighbor.Link{Index: director.Link("eth0").Attrs().Index, MAC: ethernet.MAC(director.MAC("eth0")), Up: true})
	prober.SetOwn([]netip.Prefix{netip.MustParsePrefix(monitorIPv4), netip.MustParsePrefix(monitorIPv6)})
	return prober.Poller()
}

// monitorHosts runs a director's monitor on eth0 until the test ends. It sends no echo requests, so it depends on ARP as
// it does for hosts that drop ICMP. prepare runs first on the monitor's thread.
func monitorHosts(t *testing.T, director *netlab.NS, prepare func() error) (*hosts.Table, countingLink) {
	link := countingLink{newPoller(director), make(chan struct{}), t.Context().Done()}
	table := hosts.NewTable(hosts.Probes{})
	table.UseLinks(func(netip.Addr) string { return "eth0" })
	ended := make(chan error)
	go func() {
		ended <- director.Do(func() error {
			err := prepare()
			table.Monitor(t.Context(), "eth0", link, func(netip.Addr) {})
			return err
		})
	}()
	t.Cleanup(func() { must(t, <-ended) })
	<-link.rounds
	return table, link
}

// dropNetAdmin affects only the calling thread.
func dropNetAdmin() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	sets := [2]unix.CapUserData{{Effective: 1 << unix.CAP_NET_RAW, Permitted: 1 << unix.CAP_NET_RAW}}
	return unix.Capset(&header, &sets[0])
}

// privileges prepare a thread. Only the first lets it exceed the limits.
var privileges = []struct {
	name    string
	prepare func() error
	capped  bool
}{
	{"with NET_ADMIN", func() error { return nil }, false},
	{"without it", dropNetAdmin, true},
}

func TestSocketsHoldAThousandRepliesOrReportAnOverflow(t *testing.T) {
	limitBuffers(t)
	network := netlab.NewNetwork(t)
	director, host := network.Host(monitorIPv4, monitorIPv6), network.Host("198.18.0.2/16", "2001:db8::2/64")
	mac := ethernet.MAC(host.MAC("eth0"))
	for _, address := range []string{"198.18.0.2", "2001:db8::2"} {
		must(t, director.Ping(address))
		to := netip.MustParseAddr(address)
		for _, p := range privileges {
			poller, pinger := newPoller(director), &ping.Sockets{}
			must(t, director.Do(func() error {
				poller.Refresh()
				err := p.prepare()
				for range manyHosts {
					err = cmp.Or(err, poller.Request(to, mac), pinger.Send(to, 0))
				}
				return err
			}))
			for name, read := range map[string]func(count func()) bool{
				"neighbor": func(count func()) bool { return poller.Replies(func(netip.Addr, ethernet.MAC) { count() }) },
				"echo":     func(count func()) bool { return pinger.Replies(func(netip.Addr) { count() }) },
			} {
				replies, overflowed := 0, false
				eventually(t, "reading replies", func() error {
					overflowed = read(func() { replies++ })
					if !overflowed && replies < manyHosts {
						return fmt.Errorf("%d %s replies have come from %s", replies, name, to)
					}
					return nil
				})
				if overflowed != p.capped {
					t.Errorf("%s, %d %s replies have come from %s, and overflowed = %t", p.name, replies, name, to, overflowed)
				}
			}
			poller.Close()
			pinger.Close()
		}
	}
}

func TestAThousandHostsWithoutICMPStayHealthy(t *testing.T) {
	limitBuffers(t)
	for _, p := range privileges {
		t.Run(p.name, func(t *testing.T) {
			network := netlab.NewNetwork(t)
			director, workers := network.Host(monitorIPv4), network.Host("198.18.0.2/16")
			// The kernel answers ARP for all addresses of a local route.
			must(t, workers.Links().RouteAdd(&netlink.Route{
				Dst:  &net.IPNet{IP: net.IPv4(198, 18, 4, 0), Mask: net.CIDRMask(22, 32)},
				Type: unix.RTN_LOCAL, Table: unix.RT_TABLE_LOCAL, Scope: netlink.SCOPE_HOST, LinkIndex: workers.Link("lo").Attrs().Index,
			}))
			live, dead := []netip.Addr{netip.MustParseAddr("198.18.4.0")}, netip.MustParseAddr("198.18.0.3")
			for len(live) < manyHosts {
				live = append(live, live[len(live)-1].Next())
			}
			table, link := monitorHosts(t, director, p.prepare)
			count := func(reach hosts.Reach) int {
				return len(slices.DeleteFunc(slices.Clone(live), func(host netip.Addr) bool { return table.OnLink(host) != reach }))
			}
			const settlingRounds, minRounds = 4, 8
			rounds := 0
			eventually(t, "telling the live hosts from the dead one", func() error {
				if failed := count(hosts.Unreachable); failed > 0 {
					t.Fatalf("%d live hosts have failed in round %d", failed, rounds)
				}
				<-link.rounds
				rounds++
				answered, reach := count(hosts.Resolved), table.OnLink(dead)
				// A busy emulator makes rounds late, and their lost replies cause no failure.
				if rounds > settlingRounds && answered < len(live) {
					t.Fatalf("only %d hosts have answered in round %d", answered, rounds)
				}
				if rounds < minRounds || reach != hosts.Unreachable {
					return fmt.Errorf("in round %d, the dead host has the reach %d", rounds, reach)
				}
				return nil
			})
		})
	}
}
