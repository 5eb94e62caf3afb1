//go:build kernel

package reconciler

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// family holds the prefixes of a site's addresses.
type family struct{ name, lan, pods, bits string }

var families = []family{{"ip", "192.0.2.", "10.244.0.", "/24"}, {"ip6", "2001:db8::", "fd00::", "/64"}}

// site is a node that translates port 80 of a VIP to port 8080 of a pod. It tracks UDP as the last hop does.
// For TCP, stateless rules stand in for NAT by IPVS, except on port 81, which is tracked.
type site struct {
	*Reconciler
	family
	t                 *testing.T
	client, node, pod *netlab.NS
	want              flowcache.Desired
	vip, server       string
}

// forEachFamily runs a test on new sites.
func forEachFamily(t *testing.T, test func(*testing.T, *site)) {
	t.Helper()
	for _, f := range families {
		t.Run(f.name, func(t *testing.T) { test(t, newSite(t, f)) })
	}
}

func newSite(t *testing.T, f family) *site {
	t.Helper()
	lan := netlab.NewNetwork(t)
	s := &site{family: f, t: t, client: lan.Host(f.lan + "10" + f.bits), node: lan.Host(f.lan + "1" + f.bits), pod: netlab.New(t)}
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	s.Reconciler = New(Config{Enabled: true, StateDir: t.TempDir(), MaxFlows: flowcache.MinFlows, Log: log})
	s.must(s.node.Links().LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "pod"}, PeerName: "eth0", PeerNamespace: netlink.NsFd(s.pod.FD())}))
	s.node.SetSysctl("ipv4/ip_forward", "1")
	s.node.SetSysctl("ipv6/conf/all/forwarding", "1")
	s.node.Up("pod")
	s.node.Address("pod", f.pods+"1"+f.bits)
	s.pod.Up("eth0")
	s.pod.Address("eth0", f.pods+"2"+f.bits)
	s.pod.Gateway(f.pods + "1")
	s.client.Neighbor("eth0", f.lan+"100", s.node.MAC("eth0"))
	s.vip = net.JoinHostPort(f.lan+"100", "80")
	s.server = net.JoinHostPort(f.pods+"2", "8080")
	s.pod.ServeEcho(s.server)

	s.want = flowcache.Desired{Services: map[flowcache.Service]bool{}, Pods: map[netip.Addr]bool{netip.MustParseAddr(f.pods + "2"): true}}
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
		ports := netstate.PortRange{Protocol: protocol, First: 77, Last: 90}
		s.want.Services[flowcache.Service{VIP: netip.MustParseAddr(f.lan + "100"), Ports: ports}] = true
	}
	s.chain("type nat hook prerouting priority -100; meta l4proto { tcp, udp } th dport 80-81 dnat " + f.name + " to " + s.server)
	s.pod.ServeEcho(net.JoinHostPort(f.pods+"2", "8000"))
	const raw = "type filter hook prerouting priority -300; "
	s.chain(raw + "tcp dport 80 notrack tcp dport set 8000 " + f.name + " daddr set " + f.pods + "2")
	s.chain(raw + "tcp sport 8000 notrack")
	s.chain("type filter hook postrouting priority 0; tcp sport 8000 tcp sport set 80 " + f.name + " saddr set " + f.lan + "100")
	s.chain("type filter hook forward priority 0; ct state invalid drop")
	t.Cleanup(s.unload)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// chain adds an nftables chain to the node.
func (s *site) chain(content string) {
	s.t.Helper()
	command := exec.CommandContext(s.t.Context(), "nft", fmt.Sprintf("table inet test { chain c%d { %s; }; }", s.node.Generation(), content))
	command.Stderr = s.t.Output()
	s.must(s.node.Do(command.Run))
}

func (s *site) unload() {
	s.must(s.node.Do(func() error { return s.stop(context.Background()) }))
}

// sync reconciles, and checks the reason of the status.
func (s *site) sync(reason string) {
	s.t.Helper()
	s.must(s.node.Do(func() error {
		status, err := s.reconcile(s.t.Context(), s.want)
		if status.Reason != reason {
			s.t.Errorf("the status is %+v, want the reason %q", status, reason)
		}
		return err
	}))
}

// hits returns the requests and the replies that the cache has forwarded since the last call.
func (s *site) hits() (requests, replies uint64) {
	s.t.Helper()
	added, err := s.cache.Hits()
	s.must(err)
	for path, volume := range added {
		if path.Reply {
			replies += volume.Packets
		} else {
			requests += volume.Packets
		}
	}
	return requests, replies
}

// use sends data over a connection, and returns its hits.
func (s *site) use(conn *netlab.Conn) (requests, replies uint64) {
	s.t.Helper()
	s.hits()
	for range 10 {
		s.must(conn.EchoMany(20000))
	}
	return s.hits()
}

// wantCached uses a connection, and checks whether both directions have hits.
func (s *site) wantCached(conn *netlab.Conn, want bool) {
	s.t.Helper()
	requests, replies := s.use(conn)
	if requests > 0 != want || replies > 0 != want {
		s.t.Errorf("%d requests and %d replies were hits, want hits = %t", requests, replies, want)
	}
}

// open attaches the cache, and returns a cached connection.
func (s *site) open() *netlab.Conn {
	s.t.Helper()
	s.sync(v1alpha1.ReasonFlowCacheAttached)
	conn := s.client.Connect("tcp", s.vip)
	s.wantCached(conn, true)
	return conn
}
