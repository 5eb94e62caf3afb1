package pipeline

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func TestServersAtOmitsFailedServers(t *testing.T) {
	runManager(t, func(t *testing.T, m *Manager, s *surroundings) {
		port := netip.AddrPortFrom(web.Addr, 80)
		m.Program(checkedPlan(health.TCP))
		statetest.Advance(5 * time.Second)
		if got, want := m.ServersAt(port), []netstate.Path{{To: port, Via: server}}; !slices.Equal(got, want) {
			t.Errorf("the servers are %v, want %v", got, want)
		}
		s.locked(func() { s.checkErr = errRefused })
		statetest.Advance(5 * time.Second)
		if got := m.ServersAt(port); len(got) > 0 {
			t.Errorf("after a failed check, the servers are %v", got)
		}
	})
}

func TestSilentNodeReconcilesOnlyItsVIPs(t *testing.T) {
	runManager(t, func(_ *testing.T, m *Manager, s *surroundings) {
		silence := func(addr netip.Addr) {
			m.SetSilentNodes(map[string]ejection.Node{addr.String(): {Name: addr.String(), Addresses: []netip.Addr{addr}}})
		}
		m.Program(plantest.Plan(web, server, statetest.Host(32)))
		s.expect("at first", effects{Announceable: true, Forwarded: true, Replanned: true, PlansChanged: true, VIPChanged: true})
		silence(statetest.Host(33))
		s.expect("with another node silent", effects{Announceable: true, Forwarded: true})
		silence(server)
		s.expect("with its node silent", effects{Announceable: true, VIPChanged: true})
		silence(server)
		s.expect("without a change", effects{Announceable: true})
		m.SetSilentNodes(nil)
		s.expect("after the return", effects{Announceable: true, Forwarded: true, VIPChanged: true})
	})
}
