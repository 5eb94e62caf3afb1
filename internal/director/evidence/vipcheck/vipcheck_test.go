package vipcheck

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// hosts is a Network on which the listed addresses answer.
type hosts map[netip.Addr]ethernet.MAC

func (h hosts) Probe(_ context.Context, targets []netip.Addr) (neighbor.Result, error) {
	found := neighbor.Result{Answers: map[netip.Addr][]ethernet.MAC{}}
	for _, target := range targets {
		if mac, ok := h[target]; ok {
			found.Answers[target] = []ethernet.MAC{mac}
		}
	}
	return found, nil
}

func TestCheck(t *testing.T) {
	server, vip, mac := netip.MustParseAddr("192.168.11.135"), netip.MustParseAddr("192.168.11.200"), ethernet.MAC{2, 1}
	viaVIP := health.Target{Type: health.VIP, Addr: vip, Port: 80, Server: netip.AddrPortFrom(server, 80)}
	for name, tc := range map[string]struct {
		target       health.Target
		network      hosts
		state        vipprobe.State
		want         string
		inconclusive bool
	}{
		"VIP answers":          {viaVIP, hosts{server: mac}, vipprobe.Reached, "", false},
		"server lacks the VIP": {viaVIP, hosts{server: mac}, vipprobe.Refused, "it refuses connections to the VIP", false},
		"VIP is silent":        {viaVIP, hosts{server: mac}, vipprobe.Dropped, "it does not answer for the VIP", false},
		"server is down":       {viaVIP, hosts{}, vipprobe.Reached, "the host does not answer", false},
		"no source address":    {viaVIP, hosts{server: mac}, vipprobe.Unknown, "no address of the VIP's family", true},
		"VIP without a link":   {viaVIP, nil, vipprobe.Reached, "is not ready", true},
	} {
		t.Run(name, func(t *testing.T) {
			var c Checks
			if tc.network != nil {
				link := &Link{
					Network: tc.network, Origin: func() (vipprobe.Prober, bool) { return vipprobe.Prober{}, true },
					Connect: func(_ context.Context, _ vipprobe.Prober, to vipprobe.Director, services []netstate.ServiceKey) ([]vipprobe.Result, error) {
						if to.MAC.String() != mac.String() || !to.IsServer || len(services) != 1 || services[0].Key.Addr != vip || services[0].Port != 80 {
							t.Errorf("connected to %v on %+v", services, to)
						}
						return []vipprobe.Result{{State: tc.state}}, nil
					},
				}
				c.Use(func(host netip.Addr) *Link { return map[netip.Addr]*Link{server: link}[host] })
			}
			_, err := c.Check(t.Context(), tc.target)
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) || errors.Is(err, health.ErrInconclusive) != tc.inconclusive {
				t.Errorf("Check() = %v, want %q", err, tc.want)
			}
		})
	}
}

func TestProbe(t *testing.T) {
	path := netstate.Path{To: netip.MustParseAddrPort("192.168.11.200:80"), Via: netip.MustParseAddr("192.168.11.135")}
	present := hosts{path.Via: {2, 1}}
	for name, tc := range map[string]struct {
		network hosts
		takes   time.Duration
		want    error
	}{
		"VIP answers":             {present, 0, nil},
		"VIP is silent":           {present, probeTimeout + time.Millisecond, errSilent},
		"this process was paused": {present, time.Minute, health.ErrInconclusive},
		"host is not on the link": {hosts{}, 0, health.ErrInconclusive},
	} {
		synctest.Test(t, func(t *testing.T) {
			link := &Link{
				Network: tc.network, Origin: func() (vipprobe.Prober, bool) { return vipprobe.Prober{}, true },
				Connect: func(_ context.Context, _ vipprobe.Prober, to vipprobe.Director, _ []netstate.ServiceKey) ([]vipprobe.Result, error) {
					if !to.Forwarded {
						t.Errorf("%s: a director would schedule the probe", name)
					}
					time.Sleep(tc.takes)
					return []vipprobe.Result{{State: vipprobe.Reached}}, nil
				},
			}
			var c Checks
			c.Use(func(netip.Addr) *Link { return link })
			if err := c.Probe(path); !errors.Is(err, tc.want) {
				t.Errorf("%s: Probe() = %v, want %v", name, err, tc.want)
			}
		})
	}
}
