//go:build rig

package rig

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

const (
	syncGroup4, syncGroup6 = "224.0.0.81", "ff12::e000:51"
	knownSyncID            = 7
)

// quickSync makes directors warm after 5 s, and gives them an ID that tests can use.
func quickSync(spec *v1alpha1.DirectorPoolSpec) {
	spec.ConnectionSync.SyncID = new(int32(knownSyncID))
	spec.Election.Preemption.Delay = new(seconds(5))
}

// addDirectorNode adds a node to the pool without starting its director.
func (p pool) addDirectorNode(t *testing.T, host network.Host) *rigtest.Node {
	t.Helper()
	node := p.AddNode(t, host, map[string]string{objects.DirectorLabel: "true"})
	p.Directors = append(p.Directors, node)
	return node
}

// addIPv6Director adds a director whose only IPv4 address is the one that leads to the rig's API server.
func (p pool) addIPv6Director(t *testing.T) {
	t.Helper()
	host := network.Director(len(p.Directors) + 1)
	host.Addresses = host.Addresses[1:]
	host.Setup = []string{"route add default via fd00:11::1"}
	p.addDirectorNode(t, host).Director.Start(t)
}

// newIPv6Pair starts two IPv6-only directors that serve webVIP6.
func newIPv6Pair(t *testing.T) (p pool, vs *v1alpha1.VirtualServer) {
	t.Helper()
	p, vs = pool{rigtest.New(t, quickSync)}, rigtest.Web("web", webVIP6, withUDP)
	p.addIPv6Director(t)
	p.addIPv6Director(t)
	p.Serve(t, vs)
	p.AwaitCandidates(t)
	p.awaitGossip(t, 1)
	time.Sleep(6 * time.Second)
	return p, vs
}

func awaitSyncGroup(t *testing.T, node *rigtest.Node, group string) {
	t.Helper()
	awaitOutput(t, time.Minute, node.Name, "ipvsadm -L --daemon | grep -c group="+group+" || true", "2", true)
}

// sendSyncRecord sends a sync message about a connection from a client port to webVIP6.
func sendSyncRecord(t *testing.T, host string, clientPort uint16) {
	t.Helper()
	const headerSize, recordSize, directRouting, established = 8, 72, 3, 1
	header := []byte{1: knownSyncID, 3: headerSize + recordSize, 4: 1, 5: 1, 7: 0}
	record := []byte{0: 1, 1: unix.IPPROTO_TCP, 3: recordSize, 7: directRouting, 9: established, 13: 80, 15: 80, 23: 60}
	binary.BigEndian.PutUint16(record[10:], clientPort)
	for _, address := range []string{"2001:db8::1", webVIP6, rigtest.RS1IPv6} {
		record = append(record, netip.MustParseAddr(address).AsSlice()...)
	}
	rigtest.Must(t, network.Do(host, func() error {
		fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_DGRAM, 0)
		if err != nil {
			return err
		}
		to := &unix.SockaddrInet6{Addr: [16]byte(net.ParseIP(syncGroup6)), Port: 8848}
		return errors.Join(unix.BindToDevice(fd, "eth0"), unix.Sendto(fd, slices.Concat(header, record), 0, to), unix.Close(fd))
	}))
}

// wantSyncOnlyFrom fails the test unless a node accepts a sync message from its peer, but not from the client.
func wantSyncOnlyFrom(t *testing.T, node, peer *rigtest.Node, firstPort uint16) {
	t.Helper()
	entry := func(port uint16) string { return fmt.Sprintf("[2001:db8::1]:%d ", port) }
	sendSyncRecord(t, network.Client, firstPort)
	sendSyncRecord(t, peer.Name, firstPort+1)
	awaitOutput(t, 10*time.Second, node.Name, "ipvsadm -Lnc", entry(firstPort+1), true)
	awaitOutput(t, 0, node.Name, "ipvsadm -Lnc", entry(firstPort), false)
}

func TestIdleConnectionsSurviveOnIPv6OnlyDirectors(t *testing.T) {
	rigtest.Long(t)
	p, _ := newIPv6Pair(t)
	active, standby := p.roles(t)
	awaitLVS(t, "why vs/web", 0)
	wantAllAlive := p.holdSynced(t, webVIP6)
	active.PowerOff(t)
	p.AwaitHolder(t, standby)
	wantAllAlive()
}

func TestIPv6OnlyDirectors(t *testing.T) {
	rigtest.Long(t)
	p, vs := newIPv6Pair(t)
	active, standby := p.roles(t)
	t.Run("a host firewall is detected", func(t *testing.T) {
		const rules = "nft 'table inet host-firewall { chain input { type filter hook input priority filter; ip6 daddr " + webVIP6 + " drop; }; }'"
		rigtest.Sh(t, active.Name, rules)
		p.AwaitHolder(t, standby)
		rigtest.Sh(t, active.Name, "nft delete table inet host-firewall")
		active, standby = standby, active
		p.AwaitReady(t, "web")
	})
	p.awaitSynced(t)
	t.Run("only directors can send connections", func(t *testing.T) { wantSyncOnlyFrom(t, standby, active, 1000) })
	t.Run("a new process keeps the daemons and their filter", func(t *testing.T) {
		startTimes := "grep started " + filepath.Join(network.StateDir(standby.Name), "director", undo.Director)
		before := rigtest.Sh(t, standby.Name, startTimes)
		standby.Director.Stop(t)
		wantSyncOnlyFrom(t, standby, active, 1010)
		standby.Director.Start(t)
		p.AwaitCandidates(t)
		wantSyncOnlyFrom(t, standby, active, 1020)
		awaitOutput(t, 0, standby.Name, startTimes, before, true)
	})
	t.Run("sync resumes after the interface was down", func(t *testing.T) {
		rigtest.Sh(t, standby.Name, "sysctl -qw net.ipv6.conf.eth0.keep_addr_on_down=1 net.ipv6.conf.eth0.accept_dad=1; ip link set eth0 down")
		standby.AwaitCondition(t, v1alpha1.ConditionCandidate, v1alpha1.ReasonLinkDown, v1alpha1.ReasonKernelError)
		rigtest.Sh(t, standby.Name, "ip link set eth0 up")
		p.settle(t)
		wantSyncOnlyFrom(t, standby, active, 1030)
		wantSyncOnlyFrom(t, active, standby, 1040)
	})
	t.Run("UDP flows leave a removed server", func(t *testing.T) {
		flood(t, unix.IPPROTO_UDP, netip.MustParseAddrPort(rigtest.HTTP(webVIP6)), 6)
		p.Patch(t, vs, fmt.Sprintf(`{"spec":{"realServers":[{"address":%q}]}}`, rigtest.RS1IPv6))
		time.Sleep(6 * time.Second)
		entries := rigtest.Sh(t, standby.Name, "ipvsadm -Lnc | grep ^UDP")
		if strings.Count(entries, rigtest.RS1IPv6) != 2 || strings.Contains(entries, rigtest.RS2IPv6) {
			t.Errorf("want two flows to rs1 on the standby, and none to rs2:\n%s", entries)
		}
	})
	t.Run("a director that gains IPv4 reports the mismatch", func(t *testing.T) {
		rigtest.Sh(t, standby.Name, "ip address add 192.168.11.29/24 dev eth0")
		wantMentions(t, standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonPeerNotSyncing), "other address family")
		awaitSyncGroup(t, active, syncGroup6)
		rigtest.Sh(t, standby.Name, "ip address del 192.168.11.29/24 dev eth0")
		p.awaitSynced(t)
		awaitSyncGroup(t, standby, syncGroup6)
	})
	t.Run("a director that leaves stops its daemons", func(t *testing.T) {
		standby.Unlabel(t, objects.DirectorLabel)
		awaitOutput(t, time.Minute, standby.Name, "ipvsadm -L --daemon; nft list ruleset", syncGroup6, false)
	})
}

// A standby loses its IPv4 address, restarts, reboots without it, becomes active, and gets it back.
func TestSyncStaysWithIPv4(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, quickSync, shortTimeouts)}
	first := p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP6))
	second := p.AddDirector(t)
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	address := func(verb string) { rigtest.Sh(t, second.Name, "ip address "+verb+" "+second.Addresses[0]+" dev eth0") }
	synced := func(node *rigtest.Node, reason string, mentions ...string) {
		t.Helper()
		wantMentions(t, node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, reason), mentions...)
	}

	address("del")
	synced(second, v1alpha1.ReasonSyncFailed, "lost the address "+second.IP())
	second.Director.Replace(t)
	second.Director.AwaitReady(t)
	awaitSyncGroup(t, second, syncGroup4)

	second.PowerOff(t)
	second.Boot(t)
	address("del")
	second.Director.Start(t)
	rigtest.Eventually(t, time.Minute, func() error { return wantNoSyncAddress(t, second) })
	synced(second, v1alpha1.ReasonSyncFailed, "has no IPv4 address")
	awaitOutput(t, 0, second.Name, "ipvsadm -L --daemon", "group=", false)
	synced(first, v1alpha1.ReasonSynced)

	first.Director.Stop(t)
	p.AwaitHolder(t, second)
	first.Director.Start(t)
	synced(first, v1alpha1.ReasonPeerNotSyncing, second.Name)

	// The second director became active without a transfer, so it may lack idle connections until the TCP timeout has passed.
	address("add")
	synced(second, v1alpha1.ReasonWarmedUp, "became active before their transfer")
	p.awaitSynced(t)
	awaitSyncGroup(t, first, syncGroup4)
	awaitSyncGroup(t, second, syncGroup4)
}

func wantNoSyncAddress(t *testing.T, node *rigtest.Node) error {
	t.Helper()
	if address := node.DirectorStatus(t).SyncAddress; address != "" {
		return fmt.Errorf("%s still sends from %s", node, address)
	}
	return nil
}
