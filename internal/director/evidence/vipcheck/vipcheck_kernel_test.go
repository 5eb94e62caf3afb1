//go:build kernel

package vipcheck

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

const (
	floatingVIP    = "192.168.11.200"
	proxyAddr      = "192.168.11.135"
	directorPrefix = "192.168.11.2/24"
)

func TestProxyThatBindsOnlyTheVIP(t *testing.T) {
	network := netlab.NewNetwork(t)
	director := network.Host(directorPrefix)
	proxy := network.Host(proxyAddr + "/24")
	for _, host := range []*netlab.NS{director, proxy} {
		host.SetSysctl("ipv4/conf/all/arp_ignore", "1")
		host.SetSysctl("ipv4/conf/all/arp_announce", "2")
		host.Address("lo", floatingVIP+"/32")
	}
	proxy.ServeTCP(floatingVIP+":443", "proxy")
	proxy.ServeTCP(proxyAddr+":8404", "statistics")
	checkers := health.Standard()
	checkers[health.VIP] = checksFrom(director)
	for _, tc := range []struct {
		kind   v1alpha1.HealthCheckType
		port   int32
		passes bool
	}{{"TCP", 443, false}, {"TCP", 8404, true}, {"VIP", 443, true}, {"VIP", 8404, false}} {
		target := plannedTarget(t, v1alpha1.HealthCheck{Type: tc.kind, Port: tc.port})
		err := director.Do(func() error {
			_, err := checkers[target.Type].Check(t.Context(), target)
			return err
		})
		t.Logf("%s check of port %d: %v", tc.kind, tc.port, err)
		if (err == nil) != tc.passes || errors.Is(err, health.ErrInconclusive) {
			t.Errorf("want %+v", tc)
		}
	}
}

// plannedTarget returns what a director probes for the check of a floating address.
func plannedTarget(t *testing.T, check v1alpha1.HealthCheck) health.Target {
	t.Helper()
	vs := spectest.NewServer("shop", "web", 0).WithRealServers(proxyAddr).Object()
	vs.Spec.Ports = []v1alpha1.Port{{Port: 1, EndPort: 65535, Protocol: "TCP"}, {Port: 1, EndPort: 65535, Protocol: "UDP"}}
	vs.Spec.Floating = &v1alpha1.Floating{}
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{check}
	onLink := func(netip.Addr) (plan.Reach, bool) { return plan.Reach{Link: "eth0"}, true }
	desired, rejections := plan.For(plan.Snapshot{
		Key: netstate.Key{Addr: netip.MustParseAddr(floatingVIP)}, Pool: spectest.Pool(),
		VirtualServers:  []v1alpha1.VirtualServer{vs},
		NamespaceLabels: map[string]map[string]string{"shop": {"team": "shop"}},
		LocalNode:       plan.LocalNode{Interface: "eth0", Reach: onLink},
	})
	for _, checks := range desired.Checks {
		return checks[0].Probe.Target
	}
	t.Fatalf("the plan has no check: %+v", rejections)
	return health.Target{}
}

func checksFrom(director *netlab.NS) *Checks {
	origin := vipprobe.Prober{
		Interface: director.Link("eth0").Attrs().Index, MAC: director.MAC("eth0"),
		Addresses: []netip.Prefix{netip.MustParsePrefix(directorPrefix)},
	}
	start := time.Now()
	neighbors := neighbor.New("eth0", func() time.Duration { return time.Since(start) })
	neighbors.SetLink(neighbor.Link{Index: origin.Interface, MAC: ethernet.MAC(origin.MAC), Up: true})
	neighbors.SetOwn(origin.Addresses)
	link := &Link{
		Network: neighbors,
		Origin:  func() (vipprobe.Prober, bool) { return origin, true },
		Connect: func(ctx context.Context, from vipprobe.Prober, to vipprobe.Director, keys []netstate.ServiceKey) ([]vipprobe.Result, error) {
			return from.Probe(ctx, to, keys)
		},
	}
	checks := &Checks{}
	checks.Use(func(netip.Addr) *Link { return link })
	return checks
}
