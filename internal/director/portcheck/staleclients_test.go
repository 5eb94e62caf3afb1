package portcheck

import (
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
	withClients []netip.AddrPort
	dumps       int
	err         error
	// blocked delays the result of ForgetClients until it is closed.
	blocked chan struct{}
}

func (c *clientSets) ForgetClients(matches func(netip.AddrPort) bool) error {
	c.dumps++
	if c.err == nil {
		c.withClients = slices.DeleteFunc(c.withClients, matches)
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
		d.State.Guard[netstate.GuardKey{Port: l.port, EndPort: l.endPort}] = netstate.Present{}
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

func withdrawn(s *site) { s.checker.Stale.Withdrawn(service.Key) }

func TestClientsEndWithTheirPort(t *testing.T) {
	http := listener{port: 80}
	https := listener{port: 443}
	restarted := func(s *site) { s.checker.Stale.Adopted(planOf(https)) }
	kernelReturns := func(err error) step { return func(s *site) { s.err = err } }
	connects := func(port uint16) step {
		return func(s *site) { s.withClients = append(s.withClients, netip.AddrPortFrom(web.Addr(), port)) }
	}
	extended := repeat(1, replan(listener{port: 80, endPort: 90}, https), connects(90))
	for name, c := range map[string]struct {
		steps []step
		want  []uint16
	}{
		"an added port":          {[]step{replan(http, https, listener{port: 8080})}, []uint16{80, 443}},
		"a firewall mark":        {[]step{replan(listener{port: 80, marked: true}, https)}, []uint16{80, 443}},
		"a deleted VIP":          {[]step{withdrawn}, nil},
		"a deleted port":         {[]step{replan(https)}, []uint16{443}},
		"another protocol":       {[]step{replan(listener{port: 80, udp: true}, https)}, []uint16{443}},
		"a new owner":            {[]step{replan(listener{port: 80, owner: "next"}, https)}, []uint16{443}},
		"changes between polls":  {[]step{replan(https), replan(http, https), replan(http)}, nil},
		"a longer range":         {[]step{extended}, []uint16{80, 443, 90}},
		"a shorter range":        {[]step{extended, replan(listener{port: 80, endPort: 85}, https)}, []uint16{80, 443}},
		"deleted while down":     {[]step{restarted}, []uint16{443}},
		"a late handshake":       {[]step{withdrawn, idle(2), connects(80)}, nil},
		"the next owner's users": {[]step{withdrawn, idle(6), connects(80)}, []uint16{80}},
		"retry":                  {[]step{kernelReturns(syscall.ENOENT), withdrawn, idle(30), kernelReturns(nil)}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite()
				want := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.2:80")}
				s.withClients = slices.Clone(want)
				repeat(1, replan(http, https), connects(80), connects(443))(s)
				repeat(1, c.steps...)(s)
				idle(60)(s)
				for _, port := range c.want {
					want = append(want, netip.AddrPortFrom(web.Addr(), port))
				}
				if !slices.Equal(s.withClients, want) {
					t.Errorf("the ports with clients are %v, want %v", s.withClients, want)
				}
			})
		})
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

func TestPollDoesNotWaitForARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.blocked = make(chan struct{})
		withdrawn(s)
		time.Sleep(pollInterval)
		repeat(1, idle(30), withdrawn, idle(30))(s)
		if s.dumps != 1 {
			t.Errorf("%d removals are running, want 1", s.dumps)
		}
		close(s.blocked)
		idle(30)(s)
		if s.dumps != 2 {
			t.Errorf("%d removals ran, want 2: one was requested during the first", s.dumps)
		}
	})
}
