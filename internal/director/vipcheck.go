package director

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// vipCheck is the check health.VIP: it opens the VIP on one real server, with the frames that
// direct routing sends. So it finds a server that lacks the VIP on lo, or whose program does
// not listen there.
type vipCheck struct {
	open Opener

	mu      sync.Mutex
	network prober
	from    func() (reachability.Prober, bool)
}

// use has servers asked on a segment, from an interface; nil is for none.
func (c *vipCheck) use(network prober, from func() (reachability.Prober, bool)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.network, c.from = network, from
}

// Check implements health.Checker.
func (c *vipCheck) Check(ctx context.Context, target health.Target) (health.Answer, error) {
	c.mu.Lock()
	network, from := c.network, c.from
	c.mu.Unlock()
	notReady := fmt.Errorf("%w: the announcement interface is not ready", health.ErrInconclusive)
	if network == nil {
		return health.Answer{}, notReady
	}
	own, ready := from()
	if !ready {
		return health.Answer{}, notReady
	}
	server := target.Server.Addr()
	found, err := network.Probe(ctx, []netip.Addr{server})
	switch {
	case ctx.Err() != nil:
		return health.Answer{}, ctx.Err()
	case err != nil:
		return health.Answer{}, fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	case len(found.Answers[server]) == 0:
		return health.Answer{}, errors.New("the host does not answer")
	}
	mac := found.Answers[server][0]
	service := netstate.ServiceKey{Key: netstate.Key{Addr: target.Addr}, Protocol: netstate.TCP, Port: target.Port}
	results, err := c.open(ctx, own, reachability.Director{Node: server.String(), MAC: net.HardwareAddr(mac[:]), IsServer: true}, []netstate.ServiceKey{service})
	switch {
	case ctx.Err() != nil:
		return health.Answer{}, ctx.Err()
	case err != nil || len(results) != 1:
		return health.Answer{}, fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	}
	return health.Answer{}, judgeOpened(results[0].State)
}

func judgeOpened(state reachability.State) error {
	switch state {
	case reachability.Reached:
		return nil
	case reachability.Refused:
		return errors.New("it refuses connections to the VIP: it lacks the VIP on lo, or no program listens there")
	case reachability.Dropped:
		return errors.New("it does not answer for the VIP")
	default:
		return fmt.Errorf("%w: the director has no address of the VIP's family", health.ErrInconclusive)
	}
}
