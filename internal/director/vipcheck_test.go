package director

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// hosts answers for addresses as a segment does.
type hosts map[netip.Addr]ethernet.MAC

// Probe implements prober.
func (h hosts) Probe(_ context.Context, targets []netip.Addr) (neighbor.Probed, error) {
	found := neighbor.Probed{Answers: map[netip.Addr][]ethernet.MAC{}}
	for _, target := range targets {
		if mac, there := h[target]; there {
			found.Answers[target] = append(found.Answers[target], mac)
		}
	}
	return found, nil
}

func TestTheVIPIsOpenedOnOneServer(t *testing.T) {
	server, vip := netip.MustParseAddr("192.168.11.135"), netip.MustParseAddr("192.168.11.200")
	mac := ethernet.MAC{2, 0, 0, 0, 0, 1}
	target := health.Target{Type: health.VIP, Addr: vip, Port: 80, Server: netip.AddrPortFrom(server, 80)}
	for name, tc := range map[string]struct {
		network hosts
		state   reachability.State
		want    string
		unsure  bool
	}{
		"it answers":            {hosts{server: mac}, reachability.Reached, "", false},
		"it lacks the VIP":      {hosts{server: mac}, reachability.Refused, "it refuses connections to the VIP", false},
		"it is silent":          {hosts{server: mac}, reachability.Dropped, "it does not answer for the VIP", false},
		"its host is away":      {hosts{}, reachability.Reached, "the host does not answer", false},
		"it cannot be asked":    {hosts{server: mac}, reachability.Unknown, "no address of the VIP's family", true},
		"there is no interface": {nil, reachability.Reached, "is not ready", true},
	} {
		t.Run(name, func(t *testing.T) {
			c := &vipCheck{open: func(_ context.Context, _ reachability.Prober, on reachability.Director, services []netstate.ServiceKey) ([]reachability.Result, error) {
				if on.MAC.String() != mac.String() || !on.IsServer || len(services) != 1 || services[0].Key.Addr != vip || services[0].Port != 80 {
					t.Errorf("%v were opened on %+v", services, on)
				}
				return []reachability.Result{{State: tc.state}}, nil
			}}
			if tc.network != nil {
				c.use(tc.network, func() (reachability.Prober, bool) { return reachability.Prober{}, true })
			}
			_, err := c.Check(t.Context(), target)
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) || errors.Is(err, health.ErrInconclusive) != tc.unsure {
				t.Errorf("the check says %v, want %q", err, tc.want)
			}
		})
	}
}
