package tunnels

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var node, vip = netip.MustParseAddr("198.51.100.31"), netip.MustParseAddr("192.0.2.1")

// phase is how the network behaves for some time.
type phase struct {
	length time.Duration
	// answers and err are the result of a probe.
	answers bool
	err     error
	// nodeFails is the result of the node's own check.
	nodeFails bool
	// drops means that the director's conntrack table is full.
	drops bool
	// Every second, a client completes a handshake with the node, or one has been waiting for waits.
	completes bool
	waits     time.Duration
	// The other server of the port completes a handshake every second. With otherFails, its clients wait too, and with
	// otherIdle, only another port has handshakes.
	otherFails, otherIdle bool
	// shared means that the plan lists the other server for the port.
	shared bool
	// ejects means that the phase starts with the ejection of a pod whose port is closed.
	ejects bool
	// broken is the expected result at the end. If it is the same as before, it must hold throughout.
	broken bool
	// onTrial is the expected feedback at the end.
	onTrial bool
}

type network struct {
	phase

	completedAt, otherCompletedAt time.Time
	reads                         int
}

func pathTo(port uint16) netstate.Path {
	return netstate.Path{To: netip.AddrPortFrom(vip, port), Via: node}
}

var otherServer = netstate.Path{To: pathTo(80).To, Via: node.Next()}

// Completed and AllWaiting also have the traffic of another node, and the SYN of a probe.
func (n *network) Completed() (map[netstate.Path]time.Duration, error) {
	n.reads++
	ages := map[netstate.Path]time.Duration{{To: pathTo(8080).To, Via: node.Next()}: 0}
	if age := time.Since(n.otherCompletedAt); age < time.Minute {
		ages[otherServer] = age
	}
	if age := time.Since(n.completedAt); age < time.Minute {
		ages[pathTo(443)] = age
	}
	return ages, nil
}

func (n *network) AllWaiting() (map[netstate.Path]time.Duration, error) {
	ages := map[netstate.Path]time.Duration{pathTo(netstate.DeliveryProbePort): time.Second, {To: pathTo(25).To, Via: node.Next()}: time.Second}
	if n.otherFails {
		ages[otherServer] = time.Second
	}
	if n.waits > 0 {
		ages[pathTo(80)] = n.waits
	}
	return ages, nil
}

func (n *network) servers(port netip.AddrPort) []netstate.Path {
	if n.shared && port == otherServer.To {
		return []netstate.Path{pathTo(80), otherServer}
	}
	return []netstate.Path{{To: port, Via: node}}
}

func (n *network) run(t *testing.T, phases []phase) {
	checker := New(Config{
		VIP:       func(_, _ netip.Addr) (netip.Addr, bool) { return vip, true },
		Probe:     func(context.Context, netip.Addr, netip.Addr) (bool, error) { return n.answers, n.err },
		NodeFails: func(netip.Addr) bool { return n.nodeFails },
		Servers:   n.servers,
		Drops:     func(time.Time) bool { return n.drops },
		Log:       slog.New(slog.DiscardHandler),
	})
	var broken, onTrial bool
	for i, p := range phases {
		n.phase = p
		steady := broken == p.broken
		if p.ejects {
			checker.PodRefused(node)
		}
		for start := time.Now(); time.Since(start) < p.length; time.Sleep(time.Second) {
			if p.completes {
				n.completedAt = time.Now()
			}
			if !p.otherFails && !p.otherIdle {
				n.otherCompletedAt = time.Now()
			}
			checker.Poll(n)
			feedback, err := checker.Check(t.Context(), health.Target{Type: health.Tunnel, Addr: node})
			onTrial = feedback.OnTrial
			if _, broken = errors.AsType[health.UnconfirmedError](err); !broken && err != nil {
				t.Fatalf("phase %d: %v is not an unconfirmed failure", i+1, err)
			}
			if steady && broken != p.broken {
				t.Fatalf("phase %d: broken changed to %t after %s", i+1, broken, time.Since(start))
			}
		}
		if broken != p.broken || onTrial != p.onTrial {
			t.Fatalf("after phase %d, broken is %t and onTrial is %t", i+1, broken, onTrial)
		}
	}
}

func TestChecker(t *testing.T) {
	const second, minute, hour = time.Second, time.Minute, time.Hour
	fails := phase{length: 10 * second, waits: second, broken: true}
	for name, phases := range map[string][]phase{
		"a VPN, which is then repaired": {fails, {length: 20 * second, broken: true}, {length: 6 * second, answers: true}},
		"a standby takes over":          {{length: hour}, fails},
		"a tunnel breaks": {
			{length: minute + second, answers: true, completes: true}, {length: 45 * second, waits: second, broken: true},
		},
		"rare clients":                 {{length: minute}, {length: second, waits: second}, {length: 5 * minute}, {length: second, waits: second, broken: true}},
		"two scans at different times": {{length: minute}, {length: second, waits: second}, {length: hour}, {length: second, waits: second, onTrial: true}},
		"the only server of a port, or a scan of an idle one": {{length: hour, waits: second, otherIdle: true, onTrial: true}},
		"wlc sends all clients to the node": {
			{length: 25 * second, waits: second, shared: true, otherIdle: true, broken: true},
			{length: 25 * second, shared: true, broken: true},
			{length: 10 * second, shared: true, onTrial: true},
			{length: 10 * second, waits: second, shared: true, otherIdle: true, broken: true},
		},
		"one client retransmits, or wlc sends all clients to a slow pod": {
			{length: minute, otherIdle: true},
			{length: 20 * second, waits: second, shared: true, otherIdle: true, onTrial: true},
			{length: 15 * second, shared: true, otherIdle: true, onTrial: true},
			{length: second, waits: second, shared: true, otherIdle: true, onTrial: true},
		},
		"wlc sends a quiet port's clients to the node": {
			{length: minute, otherIdle: true},
			{length: 8 * second, waits: second, shared: true, otherIdle: true, onTrial: true},
			{length: 20 * second, shared: true, otherIdle: true, onTrial: true},
			{length: 8 * second, waits: second, shared: true, otherIdle: true, onTrial: true},
			{length: 20 * second, shared: true, otherIdle: true, onTrial: true},
			{length: 8 * second, waits: second, shared: true, otherIdle: true, broken: true},
		},
		"wlc sends separate scans to the node": slices.Concat([]phase{
			{length: minute},
			{length: 2 * second, waits: second, shared: true, otherIdle: true},
			{length: 30 * second, shared: true, otherIdle: true},
			{length: 2 * second, waits: second, shared: true, otherIdle: true, onTrial: true},
		}, slices.Repeat([]phase{
			{length: 2 * minute, shared: true, otherIdle: true, onTrial: true},
			{length: 2 * second, waits: second, shared: true, otherIdle: true, onTrial: true},
		}, 30)),
		"a scan or slow pods on all servers": {
			{length: 2 * second, waits: second, shared: true, otherFails: true},
			{length: 30 * second, waits: second, shared: true, otherIdle: true, onTrial: true},
		},
		"all pods start slowly": {
			{length: minute},
			{length: 12 * second, waits: second, otherFails: true, onTrial: true},
			{length: 3 * second, waits: second, onTrial: true},
			{length: minute, onTrial: true},
			{length: second, completes: true},
		},
		"one pod starts slowly": {
			{length: minute},
			{length: 2 * second, waits: second},
			{length: 30 * second, ejects: true},
			{length: 2 * second, waits: second},
			{length: minute, ejects: true},
		},
		"a scan delays no trial":             {fails, {length: 40 * second, waits: second, otherIdle: true, onTrial: true}},
		"no route":                           {{length: 10 * second, err: vipprobe.ErrNoRoute, broken: true}, {length: hour, err: vipprobe.ErrNoRoute, broken: true}},
		"clients keep failing":               {fails, {length: hour, waits: second, broken: true}},
		"the only node completes handshakes": {fails, {length: second, completes: true}},
		"a scan or a policy":                 {{length: hour, answers: true, waits: second}},
		"a scan, and two lost probes": {
			{length: 30 * second, answers: true, waits: second}, {length: 2 * second, waits: second}, {length: minute, answers: true, waits: second},
		},
		"a scan, and no probe can be sent":   {{length: hour, err: errors.New("no socket"), waits: second}},
		"a firewall, and handshakes pending": {{length: hour, waits: 100 * time.Millisecond}},
		"a firewall, and a flood":            {{length: 4 * second, waits: second}, {length: hour, waits: second, completes: true}},
		"a firewall, and a night of scans":   {{length: 5 * second, completes: true}, {length: 12 * hour, waits: second}},
		"a firewall, and a scan before any client": {
			fails,
			{length: 25 * second, broken: true},
			{length: 10 * second, onTrial: true},
			{length: minute, completes: true},
			{length: hour, waits: second},
		},
		"a reboot": {
			{length: minute, answers: true},
			{length: 2 * second, waits: second},
			{length: 3 * minute, nodeFails: true, waits: second},
			{length: second, answers: true, waits: 2 * second},
			{length: minute, answers: true},
		},
		"a reboot removes the route": {
			{length: minute, answers: true}, {length: 3 * minute, nodeFails: true, err: vipprobe.ErrNoRoute}, {length: minute, answers: true},
		},
		"a firewall, and a reboot before any client": {
			{length: minute},
			{length: 2 * second, waits: second},
			{length: 3 * minute, nodeFails: true, waits: second},
			{length: second, waits: 2 * second},
			{length: hour},
		},
		"a full conntrack table": {{length: minute, answers: true}, {length: hour, drops: true, waits: second}, {length: minute, answers: true}},
		"a VPN, and a reboot":    {fails, {length: 20 * second, nodeFails: true, broken: true}, {length: 5 * second, broken: true}},
		"trials become rarer": {
			fails,
			{length: 35 * second, onTrial: true},
			fails,
			{length: 55 * second, broken: true},
			{length: 10 * second, onTrial: true},
			{length: 6 * second, answers: true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { new(network).run(t, phases) })
		})
	}
}

func TestWorkingTunnelCausesNoReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n network
		if n.run(t, []phase{{length: time.Minute, answers: true, completes: true}}); n.reads > 0 {
			t.Errorf("the handshakes were read %d times", n.reads)
		}
	})
}

func TestNewNodeDoesNotInheritTheHistoryOfItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checker := New(Config{
			VIP:       func(_, _ netip.Addr) (netip.Addr, bool) { return vip, true },
			Probe:     func(context.Context, netip.Addr, netip.Addr) (bool, error) { return false, vipprobe.ErrNoRoute },
			NodeFails: func(netip.Addr) bool { return false },
			Log:       slog.New(slog.DiscardHandler),
		})
		target := health.Target{Type: health.Tunnel, Addr: node}
		var err error
		for range 10 {
			time.Sleep(time.Second)
			_, err = checker.Check(t.Context(), target)
		}
		if err == nil {
			t.Fatal("the first node's tunnel is not broken")
		}
		time.Sleep(2 * historyTTL)
		if feedback, err := checker.Check(t.Context(), target); err != nil || feedback.OnTrial {
			t.Errorf("the first check of the next node returns %+v and %v", feedback, err)
		}
	})
}
