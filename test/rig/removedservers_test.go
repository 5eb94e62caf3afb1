//go:build rig

package rig

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// removalBound is the time of docs/concepts/guarantees.md after which a removed server gets no packet.
const removalBound = 5 * time.Second

// database is a pair of directors whose check of rs2 uses another port than the clients, so that it can fail while
// the server keeps answering.
type database struct {
	pool
	vips []string
	// check is the program that answers the check of rs2, or nil.
	check *network.Process
}

func newDatabase(t *testing.T, vips ...string) *database {
	t.Helper()
	d := &database{pool: pool{rigtest.New(t, quickSync)}, vips: vips}
	d.AddDirector(t)
	d.AddDirector(t)
	rigtest.Respond(t, network.RS1, ":81")
	d.check = rigtest.Respond(t, network.RS2, ":81")
	for i, vip := range vips {
		d.Serve(t, rigtest.Web(fmt.Sprint("db", i), vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.HealthChecks[0].Port = 81
			spec.HealthChecks[0].FailureThreshold = 1
		}))
	}
	d.AwaitCandidates(t)
	d.awaitSynced(t)
	d.awaitServers(t, 2, d.Directors...)
	return d
}

func (d *database) awaitServers(t *testing.T, n int, nodes ...*rigtest.Node) {
	t.Helper()
	for _, node := range nodes {
		for _, vip := range d.vips {
			node.AwaitRealServers(t, vip, n)
		}
	}
}

// demote lets rs2 fail its check on the given directors, which are all that run.
func (d *database) demote(t *testing.T, running ...*rigtest.Node) {
	t.Helper()
	rigtest.Terminate(t, d.check, syscall.SIGKILL)
	d.awaitServers(t, 1, running...)
}

func (d *database) promote(t *testing.T, noticing ...*rigtest.Node) {
	t.Helper()
	d.check = rigtest.Respond(t, network.RS2, ":81")
	d.awaitServers(t, 2, noticing...)
}

// refuseChecks lets rs2 fail the checks of one director, until the result is called.
func (d *database) refuseChecks(t *testing.T, node *rigtest.Node) (end func()) {
	t.Helper()
	rigtest.Sh(t, network.RS2, fmt.Sprintf(
		"nft 'table inet checks { chain input { type filter hook input priority 0; ether saddr %s tcp dport 81 reject with tcp reset; }; }'", node.MAC))
	d.awaitServers(t, 1, node)
	return func() {
		rigtest.Sh(t, network.RS2, "nft delete table inet checks")
		d.awaitServers(t, 2, node)
	}
}

// connections are open to both servers of each VIP.
type connections struct {
	held []*load.Held
	// servers are those that answered first.
	servers [][]string
}

func (d *database) open(t *testing.T, n int) connections {
	t.Helper()
	var c connections
	for _, vip := range d.vips {
		held := d.Hold(t, rigtest.HTTP(vip), n)
		if !slices.Contains(held.Servers, network.RS1) || !slices.Contains(held.Servers, network.RS2) {
			t.Fatalf("the connections to %s lead to %v, want both servers", vip, held.Servers)
		}
		c.held = append(c.held, held)
		c.servers = append(c.servers, slices.Clone(held.Servers))
	}
	return c
}

// keepBusy sends a request on each connection every 2 s, until the result is called.
func (c connections) keepBusy(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var waits []func() []error
	for _, held := range c.held {
		waits = append(waits, held.StartProbing(ctx, 2*time.Second, 10*time.Second))
	}
	return func() {
		cancel()
		for _, wait := range waits {
			wait()
		}
	}
}

// wantOnly uses all connections, and fails the test unless exactly those to the given servers work.
func (c connections) wantOnly(t *testing.T, servers ...string) {
	t.Helper()
	for i, held := range c.held {
		held.Probe(5 * time.Second)
		want := slices.Clone(c.servers[i])
		for j := range want {
			if !slices.Contains(servers, want[j]) {
				want[j] = ""
			}
		}
		if !slices.Equal(held.Servers, want) {
			t.Errorf("the connections are answered by %q, want %q", held.Servers, want)
		}
	}
}

// wantEnded waits for the bound, and then fails the test if any of the clients' packets reaches rs2.
func wantEnded(t *testing.T, use func()) {
	t.Helper()
	time.Sleep(removalBound)
	rigtest.Sh(t, network.RS2, "nft 'table inet removed { chain input { type filter hook input priority 0; tcp dport 80 counter; }; }'")
	use()
	if out := rigtest.Sh(t, network.RS2, "nft list table inet removed; nft delete table inet removed"); !strings.Contains(out, "packets 0 ") {
		t.Errorf("a removed server has got packets:\n%s", out)
	}
}

// loseActive turns the active director off, and waits until the standby has taken over.
func (p pool) loseActive(t *testing.T) (off, successor *rigtest.Node) {
	t.Helper()
	off, successor = p.roles(t)
	off.PowerOff(t)
	p.AwaitHolder(t, successor)
	time.Sleep(takeoverBound)
	return off, successor
}

// powerOn boots a director, and waits until it has all connections.
func (p pool) powerOn(t *testing.T, node *rigtest.Node) {
	t.Helper()
	node.PowerOn(t)
	node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonCold)
	node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	node.AwaitCondition(t, v1alpha1.ConditionCandidate, v1alpha1.ReasonCandidate)
	node.Director.AwaitMetric(t, time.Minute, rigtest.GossipMembersSeries, float64(len(p.Directors)-1))
}

// A pool with a past keeps its idle connections, and ends those to a server that fails its check.
func TestPoolWithAPast(t *testing.T) {
	d := newDatabase(t, webVIP)
	idle := d.open(t, 9)
	time.Sleep(syncDelay)
	_, standby := d.roles(t)
	standby.PowerOff(t)
	d.powerOn(t, standby)
	first, second := d.loseActive(t)
	d.powerOn(t, first)
	idle.wantOnly(t, network.RS1, network.RS2)

	// After a handover, the previous director gets the packets that its successor does not know.
	d.moveVIPs(t)
	busy := d.open(t, 30)
	stop := busy.keepBusy(t)
	// The standby notices the failure first, so that the records of these connections arrive after its removal.
	d.refuseChecks(t, second)
	young := d.open(t, 6)
	d.demote(t, first, second)
	wantEnded(t, func() {
		time.Sleep(2 * time.Second)
		stop()
		for _, c := range []connections{idle, busy, young} {
			c.wantOnly(t, network.RS1)
		}
	})
}

func TestRemovedServers(t *testing.T) {
	rigtest.Long(t)
	for name, scenario := range map[string]func(*database, *testing.T){
		"the standby notices a failure last":  (*database).standbyNoticesLast,
		"the standby sees a new primary last": (*database).standbySeesPrimaryLast,
		"a check flaps only on the standby":   (*database).checkFlapsOnStandby,
		"the standby has no process":          (*database).standbyHasNoProcess,
		"a reboot during a drain":             (*database).rebootDuringDrain,
	} {
		t.Run(name, func(t *testing.T) { scenario(newDatabase(t, webVIP, webVIP6), t) })
	}
}

// The standby forwards the relayed packets meanwhile, and syncs their connections back to the active director.
func (d *database) standbyNoticesLast(t *testing.T) {
	d.moveVIPs(t)
	active, standby := d.roles(t)
	busy := d.open(t, 9)
	time.Sleep(syncDelay)
	stop := busy.keepBusy(t)
	d.refuseChecks(t, active)
	time.Sleep(6 * time.Second)
	d.demote(t, standby)
	wantEnded(t, func() {
		time.Sleep(2 * time.Second)
		stop()
		busy.wantOnly(t, network.RS1)
	})
}

func (d *database) standbySeesPrimaryLast(t *testing.T) {
	_, standby := d.roles(t)
	end := d.refuseChecks(t, standby)
	survivors, ending := d.open(t, 6), d.open(t, 6)
	time.Sleep(syncDelay + 2*time.Second)
	// The transfer that follows a flap would bind the entries too.
	rigtest.Sh(t, standby.Name, "nft 'table inet requests { chain output { type filter hook output priority 0; udp length 36 udp dport 8848 drop; }; }'")
	end()
	time.Sleep(2 * time.Second)
	d.loseActive(t)
	time.Sleep(12 * time.Second) // Longer than a successor keeps the entries of a server that it lacks.
	survivors.wantOnly(t, network.RS1, network.RS2)
	d.demote(t, standby)
	wantEnded(t, func() { ending.wantOnly(t, network.RS1) })
}

func (d *database) checkFlapsOnStandby(t *testing.T) {
	_, standby := d.roles(t)
	idle, busy := d.open(t, 6), d.open(t, 6)
	stop := busy.keepBusy(t)
	time.Sleep(syncDelay)
	end := d.refuseChecks(t, standby)
	time.Sleep(3 * time.Second)
	end()
	time.Sleep(2 * time.Second)
	d.awaitSynced(t)
	d.loseActive(t)
	stop()
	idle.wantOnly(t, network.RS1, network.RS2)
	busy.wantOnly(t, network.RS1, network.RS2)
}

// The kernel receives the connections of a server that comes and goes while no process reads their records.
func (d *database) standbyHasNoProcess(t *testing.T) {
	active, standby := d.roles(t)
	d.demote(t, active, standby)
	standby.Director.Stop(t)
	d.promote(t, active)
	idle := d.open(t, 6)
	time.Sleep(syncDelay)
	d.demote(t, active)
	standby.Director.Start(t)
	d.AwaitCandidates(t)
	d.awaitGossip(t, 1)
	wantEnded(t, func() {
		d.loseActive(t)
		idle.wantOnly(t, network.RS1)
	})
}

// Neither director has the draining server after its reboot.
func (d *database) rebootDuringDrain(t *testing.T) {
	const drain = 100 * time.Second
	idle := d.open(t, 6)
	time.Sleep(syncDelay)
	for i, first := range []string{rigtest.RS1IP, rigtest.RS1IPv6} {
		d.Patch(t, d.VirtualServer(t, fmt.Sprint("db", i)), fmt.Sprintf(`{"spec":{"drain":{"timeout":%q},"realServers":[{"address":%q}]}}`, drain, first))
	}
	deadline := time.Now().Add(drain)
	_, standby := d.roles(t)
	d.awaitServers(t, 1, d.Directors...)
	standby.PowerOff(t)
	for range 2 {
		d.powerOn(t, standby)
		standby, _ = d.loseActive(t)
	}
	if left := time.Until(deadline); left < 15*time.Second {
		t.Fatalf("the reboots leave only %s of the drain", left)
	}
	time.Sleep(time.Until(deadline) - 3*time.Second)
	idle.wantOnly(t, network.RS1, network.RS2)
	time.Sleep(time.Until(deadline))
	wantEnded(t, func() { idle.wantOnly(t, network.RS1) })
}

// The previous director still has the server, so it would forward the relayed packets and sync their connections back.
func TestReconnectionFromTheSamePortAfterAHandover(t *testing.T) {
	rigtest.Long(t)
	d := newDatabase(t, webVIP, webVIP6)
	d.moveVIPs(t)
	active, standby := d.roles(t)
	time.Sleep(syncDelay)
	ask := func(conn net.Conn) error {
		rigtest.Must(t, conn.SetDeadline(time.Now().Add(time.Second)))
		if _, err := fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: db\r\n\r\n"); err != nil {
			return err
		}
		_, err := conn.Read(make([]byte, 1000))
		return err
	}
	connect := func(client int) net.Conn {
		conn, err := network.DialFrom(network.Client, func() int { return 5000 + client })(t.Context(), "tcp", rigtest.HTTP(d.vips[client%2]))
		rigtest.Must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		rigtest.Must(t, conn.(*net.TCPConn).SetLinger(0))
		rigtest.Must(t, ask(conn))
		return conn
	}
	conns := make([]net.Conn, 6)
	for client := range conns {
		conns[client] = connect(client)
	}
	time.Sleep(syncDelay)
	// The relay would save a next connection whose own record happened to overtake the stale one.
	addTable(t, standby.Name, "records", "type filter hook input priority 0\nip saddr "+active.IP()+" udp dport 8848 drop")
	d.refuseChecks(t, active)
	losses := make([]int, len(conns))
	for end := time.Now().Add(2 * removalBound); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for client, conn := range conns {
			if ask(conn) != nil {
				losses[client]++
				_ = conn.Close()
				conns[client] = connect(client)
			}
		}
		// The standby has forwarded a packet of each connection by now, and removes the server before it syncs them.
		if d.check != nil {
			rigtest.Terminate(t, d.check, syscall.SIGKILL)
			d.check = nil
		}
	}
	if slices.Max(losses) != 1 {
		t.Errorf("the clients have lost %v connections, want one each if they used the demoted server", losses)
	}
}

// The kernel drops the packets of a tunneled entry that has no destination.
func TestTunnelDrainsAfterAReboot(t *testing.T) {
	rigtest.Long(t)
	const drain = 75 * time.Second
	d := &database{pool: pool{rigtest.New(t, quickSync)}, vips: []string{webVIP, webVIP6}}
	d.AddDirector(t)
	d.AddDirector(t)
	for _, server := range []string{network.RS1, network.RS2} {
		rigtest.Sh(t, server, fmt.Sprintf("%s/realserver --state-dir %s run --once --vip %s,%s --tunnel --tunnel-from 192.168.11.16/29,fd00:11::20/124",
			network.BinDir, network.StateDir(server), webVIP, webVIP6))
	}
	for i, vip := range d.vips {
		d.Create(t, rigtest.Web(fmt.Sprint("db", i), vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.ForwardingMethod, spec.HealthChecks = v1alpha1.ForwardingMethodTUN, nil
		}))
		d.AwaitReady(t, fmt.Sprint("db", i))
	}
	d.AwaitCandidates(t)
	d.awaitSynced(t)
	idle := d.open(t, 6)
	_, standby := d.roles(t)
	standby.PowerOff(t)
	for i, first := range []string{rigtest.RS1IP, rigtest.RS1IPv6} {
		d.Patch(t, d.VirtualServer(t, fmt.Sprint("db", i)), fmt.Sprintf(`{"spec":{"drain":{"timeout":%q},"realServers":[{"address":%q}]}}`, drain, first))
	}
	deadline := time.Now().Add(drain)
	d.powerOn(t, standby)
	d.loseActive(t)
	time.Sleep(time.Until(deadline) - 12*time.Second)
	idle.wantOnly(t, network.RS1, network.RS2)
	time.Sleep(time.Until(deadline))
	wantEnded(t, func() { idle.wantOnly(t, network.RS1) })
}
