package arppolicy

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var (
	vipKey                = netstate.Key{Addr: vip}
	realServer, serverMAC = statetest.Host(31), ethernet.MAC{2, 31}
)

// hosts is how a network responds for vip. liveMAC is the active director lb-3, and deadMAC the standby lb-2.
type hosts struct {
	answer, byRules ethernet.MAC
	// repliesToPing and cannotPing are the result of an echo request.
	repliesToPing, cannotPing bool
	linkErr, probeErr         error
	// inKernel means that this director has the VIP already.
	inKernel bool
}

// checkedNetwork is the surroundings of an AddressCheck. It records the calls that it receives.
type checkedNetwork struct {
	mu sync.Mutex
	hosts
	calls []string
}

func (n *checkedNetwork) current() hosts {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts
}

func (n *checkedNetwork) record(call string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.calls = append(n.calls, call)
}

// respond changes the network, waits, and returns the calls since its last return.
func (n *checkedNetwork) respond(h hosts, d time.Duration) (calls []string) {
	n.mu.Lock()
	n.hosts = h
	n.mu.Unlock()
	statetest.Advance(d)
	n.mu.Lock()
	defer n.mu.Unlock()
	calls, n.calls = n.calls, nil
	return calls
}

func (n *checkedNetwork) Probe(_ context.Context, targets []netip.Addr) (neighbor.Result, error) {
	h := n.current()
	found := neighbor.Result{Answers: map[netip.Addr][]ethernet.MAC{}, ByRules: map[netip.Addr]ethernet.MAC{vip: h.byRules}}
	if slices.Contains(targets, realServer) {
		found.Answers[realServer] = []ethernet.MAC{serverMAC}
	} else if !h.answer.IsZero() {
		found.Answers[vip] = []ethernet.MAC{h.answer}
	}
	return found, h.probeErr
}

func (n *checkedNetwork) Ping(context.Context, netip.Addr) (replied, sent bool) {
	return n.current().repliesToPing, !n.current().cannotPing
}

func (n *checkedNetwork) LinkOf(netip.Addr) (string, error) { return "eth0", n.current().linkErr }
func (n *checkedNetwork) Network(string) Network            { return n }
func (n *checkedNetwork) InUse(netstate.Key) bool           { return n.current().inKernel }
func (n *checkedNetwork) AddressFree(plan.Desired)          { n.record("free") }
func (n *checkedNetwork) AddressOccupied(plan.Desired)      { n.record("occupied") }

// check runs an idle AddressCheck for the director lb-1.
func (n *checkedNetwork) check(t *testing.T) *AddressCheck {
	c := NewAddressCheck(AddressCheckConfig{
		Pipeline: n, Node: "lb-1", Log: slog.New(slog.DiscardHandler),
		NodeOf: func(mac ethernet.MAC) string { return map[ethernet.MAC]string{deadMAC: "lb-2", liveMAC: "lb-3"}[mac] },
		Changed: func(key netstate.Key) {
			n.record(map[bool]string{true: "VIP status", false: "director status"}[key == vipKey])
		},
	})
	go c.Run(t.Context(), n, func(_ netip.Addr, mac ethernet.MAC) bool { return mac == liveMAC })
	synctest.Wait()
	return c
}

func heldBy(nodes ...string) plan.Desired {
	desired := plantest.Plan(vipKey, realServer)
	desired.Holders = nodes
	return desired
}

// The calls of an AddressCheck when it finds an address free, finds an owner, and sees the owner leave.
var (
	foundFree  = []string{"free", "VIP status"}
	foundOwner = []string{"occupied", "VIP status", "director status"}
	ownerLeft  = []string{"free", "VIP status", "director status"}
)

func TestWhoOwnsAnAddress(t *testing.T) {
	toNode := heldBy()
	toNode.Nodes = map[netip.Addr]netip.Addr{realServer: realServer}
	for name, tc := range map[string]struct {
		desired   plan.Desired
		hosts     hosts
		owner     ethernet.MAC
		want      []string
		undecided bool
	}{
		"nobody answers":                 {desired: heldBy(), want: foundFree},
		"another host":                   {desired: heldBy(), hosts: hosts{answer: otherMAC}, owner: otherMAC, want: foundOwner},
		"a VIP that is in the kernel":    {desired: heldBy(), hosts: hosts{answer: otherMAC, inKernel: true}, want: []string{"free"}},
		"the active director":            {desired: heldBy(), hosts: hosts{answer: liveMAC}, want: foundFree},
		"a program on a standby's node":  {desired: heldBy(), hosts: hosts{answer: deadMAC}, owner: deadMAC, want: foundOwner},
		"the rules of a lone director":   {desired: heldBy(), hosts: hosts{answer: deadMAC, byRules: deadMAC}, want: foundFree},
		"the rules of another pool":      {desired: heldBy(), hosts: hosts{answer: otherMAC, byRules: otherMAC}, owner: otherMAC, want: foundOwner},
		"a real server":                  {desired: heldBy(), hosts: hosts{answer: serverMAC}, want: foundFree},
		"a node that forwards to pods":   {desired: toNode, hosts: hosts{answer: serverMAC}, owner: serverMAC, want: foundOwner},
		"a VIP for BGP alone":            {desired: heldBy(), hosts: hosts{answer: otherMAC, linkErr: ErrRouted}, want: foundFree},
		"a link that is down":            {desired: heldBy(), hosts: hosts{linkErr: neighbor.ErrNotReady}, undecided: true},
		"a failed secondary link":        {desired: heldBy(), hosts: hosts{linkErr: ErrLinkFailed}},
		"this node reports the address":  {desired: heldBy("lb-1"), owner: thisNode, want: foundOwner},
		"the active director reports it": {desired: heldBy("lb-3"), hosts: hosts{answer: liveMAC}, owner: liveMAC, want: foundOwner},
		"a node without a director does": {desired: heldBy("control-1"), hosts: hosts{answer: otherMAC}, owner: otherMAC, want: foundOwner},
		"that node is dead":              {desired: heldBy("control-1"), want: foundFree},
		"a director has replaced it":     {desired: heldBy("control-1"), hosts: hosts{answer: deadMAC}, want: foundFree},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &checkedNetwork{hosts: tc.hosts}
			c := n.check(t)
			c.Submit(tc.desired)
			if diff := cmp.Diff(tc.want, n.respond(tc.hosts, time.Second)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
			_, err := c.Claimed(vipKey)
			if owned := !tc.owner.IsZero(); c.Owner(vip) != tc.owner || (err != nil) != owned || slices.Contains(c.Occupied(), vip) != owned {
				t.Errorf("%s: the owner is %s (%v), want %s", name, c.Owner(vip), err, tc.owner)
			}
			if c.Undecided() != tc.undecided {
				t.Errorf("%s: Undecided = %t, want %t", name, !tc.undecided, tc.undecided)
			}
		})
	}
}

func TestAddressChangesHands(t *testing.T) {
	owner, pingable := hosts{answer: otherMAC}, hosts{answer: otherMAC, repliesToPing: true}
	unheld, held := new(heldBy()), new(heldBy("control-1"))
	const soon = OccupiedInterval + time.Second
	type step struct {
		name   string
		submit *plan.Desired
		hosts  hosts
		lasts  time.Duration
		want   []string
	}
	for name, steps := range map[string][]step{
		"another host": {
			{name: "it answers", submit: unheld, hosts: owner, lasts: time.Second, want: foundOwner},
			{name: "the plan changes", submit: unheld, hosts: owner, lasts: time.Second, want: []string{"occupied"}},
			{name: "it is busy", lasts: OccupiedInterval},
			{name: "it answers again", hosts: owner, lasts: time.Second},
			{name: "probes fail", hosts: hosts{probeErr: errBroken}, lasts: time.Minute},
			{name: "a third host has the address", hosts: hosts{answer: deadMAC}, lasts: soon, want: []string{"occupied", "VIP status"}},
			{name: "it has left", lasts: 2 * soon, want: ownerLeft},
			{name: "it returns too late", hosts: owner, lasts: time.Minute},
		},
		"a node that dies and returns": {
			{name: "it answers", submit: held, hosts: pingable, lasts: time.Second, want: foundOwner},
			{name: "echo requests cannot be sent", hosts: hosts{answer: otherMAC, cannotPing: true}, lasts: time.Minute},
			{name: "only a switch answers", hosts: owner, lasts: 2 * soon, want: ownerLeft},
			{name: "the plan changes", submit: held, hosts: owner, lasts: time.Minute, want: []string{"free"}},
			{name: "it returns", hosts: pingable, lasts: soon, want: foundOwner},
		},
		"a node that never replies to echo requests": {
			{name: "it answers", submit: held, hosts: owner, lasts: time.Minute, want: foundOwner},
			{name: "it reports the release to a switch that still answers", submit: unheld, hosts: owner, lasts: time.Second, want: append([]string{"occupied"}, ownerLeft...)},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &checkedNetwork{}
			c := n.check(t)
			for _, step := range steps {
				if step.submit != nil {
					c.Submit(*step.submit)
				}
				if diff := cmp.Diff(step.want, n.respond(step.hosts, step.lasts)); diff != "" {
					t.Errorf("%s: %s (-want +got):\n%s", name, step.name, diff)
				}
			}
		})
	}
}

func TestDiscardedPlanIsNeverProgrammed(t *testing.T) {
	for name, discard := range map[string]func(*AddressCheck){"Drop": func(c *AddressCheck) { c.Drop(vipKey) }, "Reset": (*AddressCheck).Reset} {
		synctest.Test(t, func(t *testing.T) {
			n := &checkedNetwork{}
			c := n.check(t)
			c.Submit(heldBy())
			discard(c)
			if calls := n.respond(hosts{}, time.Minute); len(calls) > 0 {
				t.Errorf("calls after %s: %q", name, calls)
			}
		})
	}
}
