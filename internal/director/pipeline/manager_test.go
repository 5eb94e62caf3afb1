package pipeline

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// rememberedClients has the time of the last handshake on each port of one VIP.
type rememberedClients map[netip.AddrPort]time.Time

func (rememberedClients) Ports() (map[netip.AddrPort]handshakes.Port, error) {
	return map[netip.AddrPort]handshakes.Port{}, nil
}

func (c rememberedClients) ForgetClients(matches func(netip.AddrPort, time.Time) bool) error {
	maps.DeleteFunc(c, matches)
	return nil
}

func planWithPorts(ports ...netip.AddrPort) (d plan.Desired) {
	d.Key = netstate.Key{Addr: ports[0].Addr()}
	d.State = netstate.New()
	d.Owners = map[netstate.ServiceKey]types.NamespacedName{}
	for _, port := range ports {
		service := netstate.ServiceKey{Key: d.Key, Protocol: netstate.TCP, Port: port.Port()}
		d.State.Guard[netstate.GuardKey{Protocol: service.Protocol, Port: service.Port}] = netstate.Present{}
		d.Owners[service] = types.NamespacedName{Name: "shop"}
	}
	return d
}

func TestPlansRemoveTheClientsOfDeletedPorts(t *testing.T) {
	http := netip.MustParseAddrPort("192.0.2.200:80")
	https := netip.MustParseAddrPort("192.0.2.200:443")
	both := planWithPorts(http, https)
	for name, tc := range map[string]struct {
		change func(*Manager)
		want   []netip.AddrPort
	}{
		"a deleted port": {want: []netip.AddrPort{https}, change: func(m *Manager) {
			m.apply(both)
			m.apply(planWithPorts(https))
		}},
		"deleted while the director was down": {want: []netip.AddrPort{https}, change: func(m *Manager) {
			m.Exempt([]checkpoint.Key{{Key: both.Key}})
			m.apply(planWithPorts(https))
		}},
		"a deleted VIP": {change: func(m *Manager) {
			m.apply(both)
			m.withdraw(both.Key)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := New(Config{
					Changed: func(netstate.Key) {},
					Persist: func() {},
					Metrics: programmer.NewMetrics(prometheus.NewRegistry()),
					Log:     slog.New(slog.DiscardHandler),
				})
				defer m.Health.Close()
				// The worker has no kernel. Stop it before it gets a plan.
				stopped, stop := context.WithCancel(t.Context())
				stop()
				m.Run(stopped)
				m.SetPool("default")
				clients := rememberedClients{http: time.Now(), https: time.Now()}
				tc.change(m)
				time.Sleep(time.Second)
				m.Ports.Poll(clients)
				synctest.Wait()
				if got := slices.Collect(maps.Keys(clients)); !slices.Equal(got, tc.want) {
					t.Errorf("the ports with clients are %v, want %v", got, tc.want)
				}
			})
		})
	}
}
