package portcheck

import (
	"maps"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// clientSets is the part of the kernel that remembers clients.
type clientSets struct {
	withClients map[netip.AddrPort]time.Time
	dumps       int
	err         error
	// blocked delays the result of ForgetClients until it is closed.
	blocked chan struct{}
}

func (c *clientSets) ForgetClients(matches func(netip.AddrPort, time.Time) bool) error {
	c.dumps++
	if c.err == nil {
		maps.DeleteFunc(c.withClients, matches)
	}
	if c.blocked != nil {
		<-c.blocked
	}
	return c.err
}

type listener struct {
	port, endPort uint16
	owner         string
	marked, udp   bool
}

func planOf(listeners ...listener) (d plan.Desired) {
	d.Key = service.Key
	d.State = netstate.New()
	d.Owners = map[netstate.ServiceKey]types.NamespacedName{}
	d.Policies = map[netstate.ServiceKey]*plan.Policy{}
	for _, l := range listeners {
		key := netstate.ServiceKey{Key: d.Key, Protocol: netstate.TCP, Port: l.port, Marked: l.marked}
		if l.udp {
			key.Protocol = netstate.UDP
		}
		d.State.Services[key] = netstate.Service{}
		d.State.Guard[netstate.GuardKey{Protocol: key.Protocol, Port: l.port, EndPort: l.endPort}] = netstate.Present{}
		d.Owners[key] = types.NamespacedName{Name: l.owner}
		d.Policies[key] = &plan.Policy{SeveralPorts: l.endPort != 0}
	}
	return d
}

func replan(listeners ...listener) step {
	return func(s *site) {
		before := s.desired
		s.desired = planOf(listeners...)
		s.checker.Stale.PlanChanged(before, s.desired)
	}
}

func withdrawn(s *site) { s.checker.Stale.Withdrawn(service.Key, time.Minute) }

func TestClientsEndWithTheirPort(t *testing.T) {
	http := listener{port: 80}
	https := listener{port: 443}
	next := listener{port: 80, owner: "next"}
	restarted := func(l ...listener) step { return func(s *site) { s.checker.Stale.Added(planOf(l...), true) } }
	recreated := func(s *site) { s.checker.Stale.Added(planOf(http), false) }
	kernelReturns := func(err error) step { return func(s *site) { s.err = err } }
	connects := func(port uint16) step {
		return func(s *site) { s.withClients[netip.AddrPortFrom(web.Addr(), port)] = time.Now() }
	}
	ranged := listener{port: 500, endPort: 510}
	extended := repeat(1, replan(http, https, ranged), connects(510))
	second := func(*site) { time.Sleep(time.Second) }
	manyEdits := repeat(2*maxDuePasses, replan(http, https, ranged), idle(12), replan(http, https))
	for name, c := range map[string]struct {
		steps []step
		want  []uint16
	}{
		"an added port":         {[]step{replan(http, https, listener{port: 8080})}, []uint16{80, 443}},
		"a firewall mark":       {[]step{replan(listener{port: 80, marked: true}, https)}, []uint16{80, 443}},
		"a deleted VIP":         {[]step{withdrawn}, nil},
		"a deleted port":        {[]step{replan(https)}, []uint16{443}},
		"another protocol":      {[]step{replan(listener{port: 80, udp: true}, https)}, []uint16{443}},
		"a new owner":           {[]step{replan(next, https)}, []uint16{443}},
		"changes between polls": {[]step{replan(https), replan(http, https), replan(http)}, nil},
		"a shorter range":       {[]step{extended, replan(http, https, listener{port: 500, endPort: 505})}, []uint16{80, 443}},
		"a restart":             {[]step{extended, restarted(http, https, ranged)}, []uint16{80, 443, 510}},
		"deleted while down":    {[]step{restarted(https)}, []uint16{443}},
		"a lingering VIP":       {[]step{withdrawn, idle(59), connects(80)}, nil},
		"a recreated VIP":       {[]step{withdrawn, idle(9), recreated, idle(1), connects(80)}, []uint16{80}},
		"a new owner's client":  {[]step{idle(1), replan(next), idle(1), connects(80)}, []uint16{80}},
		"a longer range":        {[]step{extended, replan(http, https, listener{port: 500, endPort: 520})}, []uint16{80, 443, 510}},
		"a slow kernel":         {[]step{replan(https), idle(5), connects(80)}, []uint16{443}},
		"a port that returns":   {[]step{replan(https), idle(5), replan(http, https), idle(1), connects(80)}, []uint16{80, 443}},
		"a new port's client":   {[]step{replan(https), idle(5), replan(https, ranged), connects(510)}, []uint16{443, 510}},
		"a VIP that is reused":  {[]step{withdrawn, idle(30), connects(443), idle(35), recreated, connects(80)}, []uint16{80}},
		"the same, inherited":   {[]step{withdrawn, idle(65), restarted(http), connects(80)}, []uint16{80}},
		"a slow handover":       {[]step{replan(https), idle(2), connects(80), idle(3), replan(next, https)}, []uint16{443}},
		"a fast handover":       {[]step{replan(https), idle(5), replan(next, https), connects(80)}, []uint16{80, 443}},
		"a slow end of linger":  {[]step{withdrawn, idle(63), connects(80)}, nil},
		"the same, then reused": {[]step{withdrawn, idle(63), connects(80), idle(2), recreated}, nil},
		"edits between polls":   {[]step{replan(next, https), second, connects(80), second, replan(next)}, []uint16{80}},
		"many failed passes":    {[]step{kernelReturns(syscall.ENOENT), replan(https), manyEdits, kernelReturns(nil)}, []uint16{443}},
		"a restart in linger":   {[]step{withdrawn, idle(5), func(s *site) { s.checker = newSite().checker }}, nil},
		"retry":                 {[]step{kernelReturns(syscall.ENOENT), withdrawn, idle(90), kernelReturns(nil)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite()
				want := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.0:80")}
				s.withClients = map[netip.AddrPort]time.Time{want[0]: time.Now()}
				repeat(1, replan(http, https), connects(80), connects(443))(s)
				repeat(1, c.steps...)(s)
				idle(70)(s)
				for _, port := range c.want {
					want = append(want, netip.AddrPortFrom(web.Addr(), port))
				}
				got := slices.SortedFunc(maps.Keys(s.withClients), netip.AddrPort.Compare)
				if !slices.Equal(got, want) {
					t.Errorf("the ports with clients are %v, want %v", got, want)
				}
			})
		})
	}
}

func TestPortsOfAPersistenceGroupHaveItsOwner(t *testing.T) {
	desired := planOf(listener{port: 80, owner: "shop", marked: true})
	first := netstate.ServicePort{Protocol: netstate.TCP, Number: 80}
	desired.State.Guard[netstate.GuardKey{Protocol: netstate.TCP, Port: 443, For: first}] = netstate.Present{}
	shop := types.NamespacedName{Name: "shop"}
	want := ownedRanges{{80, 80, shop}: true, {443, 443, shop}: true}
	if got := tcpRanges(desired); !maps.Equal(got, want) {
		t.Errorf("tcpRanges() = %v, want %v", got, want)
	}
}

func TestUnchangedPortsNeedNoDump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		repeat(10, replan(listener{port: 80}, listener{port: 90, endPort: 99}), success, idle(3))(s)
		if s.dumps != 0 {
			t.Errorf("read the clients %d times, want never", s.dumps)
		}
	})
}

func TestAddedPortsDoNotRepeatARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		listeners := []listener{{port: 80}}
		replan(listeners...)(s)
		s.checker.Stale.Added(s.desired, true)
		for i := range uint16(20) {
			listeners = append(listeners, listener{port: 8000 + i})
			repeat(1, replan(listeners...), idle(5))(s)
		}
		if s.dumps != 2 {
			t.Errorf("read the clients %d times, want 2 for the restart", s.dumps)
		}
	})
}

func TestPollDoesNotWaitForARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.blocked = make(chan struct{})
		repeat(2, withdrawn, idle(90))(s)
		if s.dumps != 1 {
			t.Errorf("%d removals are running, want 1", s.dumps)
		}
		close(s.blocked)
		idle(30)(s)
		if s.dumps != 2 {
			t.Errorf("%d removals ran, want 2: passes that are due share one", s.dumps)
		}
	})
}
