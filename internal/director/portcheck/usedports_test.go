package portcheck

import (
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// clientSets is the part of the kernel that remembers clients.
type clientSets struct {
	inherited, forgotten []netip.AddrPort
	err                  error
	delay                time.Duration
}

func (c *clientSets) PortsWithClients() ([]netip.AddrPort, error) { return c.inherited, c.err }

func (c *clientSets) ForgetClients(ports []netip.AddrPort) error {
	time.Sleep(c.delay)
	if c.err == nil {
		c.forgotten = append(c.forgotten, ports...)
	}
	return c.err
}

func TestClientsEndWithTheirPort(t *testing.T) {
	restarted := func(s *site) { s.inherited = []netip.AddrPort{web} }
	kernelReturns := func(err error) step { return func(s *site) { s.err = err } }
	otherPort := func(s *site) {
		other := service
		other.Port++
		s.desired.State.Services = map[netstate.ServiceKey]netstate.Service{other: {}}
	}
	once := []netip.AddrPort{web}
	for name, c := range map[string]struct {
		steps []step
		want  []netip.AddrPort
	}{
		"idle":                 {[]step{success, idle(600)}, nil},
		"deletion":             {[]step{success, idle(3), deleted}, once},
		"deletion when idle":   {[]step{success, idle(600), deleted}, once},
		"deletion when unused": {[]step{idle(3), deleted}, nil},
		"after the expiry":     {[]step{success, idle(3700), deleted}, nil},
		"another port":         {[]step{success, idle(3), otherPort}, once},
		"never served":         {[]step{otherPort, success}, nil},
		"after a restart":      {[]step{restarted, idle(3), deleted}, once},
		"retry":                {[]step{success, idle(3), kernelReturns(syscall.ENOENT), deleted, idle(3), kernelReturns(nil)}, once},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite()
				repeat(1, c.steps...)(s)
				idle(60)(s)
				if !slices.Equal(s.forgotten, c.want) {
					t.Errorf("forgot the clients of %v, want %v", s.forgotten, c.want)
				}
			})
		})
	}
}

func TestPollDoesNotWaitForPruning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.delay = 10 * time.Second
		start := time.Now()
		repeat(1, success, idle(3), deleted, idle(57))(s)
		if took := time.Since(start); took != time.Minute || len(s.forgotten) != 1 {
			t.Errorf("the polls took %s and forgot %v, want a minute and one port", took, s.forgotten)
		}
	})
}
