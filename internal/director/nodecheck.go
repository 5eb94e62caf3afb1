package director

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// nodeCheck is the check health.Node: a node is there if it answers for its address on the
// announcement interface, which no host firewall keeps it from.
type nodeCheck struct {
	mu      sync.Mutex
	network Segment
}

// attend has nodes asked on a segment until ctx ends.
func (c *nodeCheck) attend(ctx context.Context, network Segment) {
	c.use(network)
	defer c.use(nil)
	network.MonitorLiveness(ctx)
}

func (c *nodeCheck) use(network Segment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.network = network
}

// Check implements health.Checker. While nobody can be asked it says nothing of the node.
func (c *nodeCheck) Check(_ context.Context, target health.Target) (health.Answer, error) {
	c.mu.Lock()
	network := c.network
	c.mu.Unlock()
	if network == nil {
		return health.Answer{}, fmt.Errorf("%w: the announcement interface is not ready", health.ErrInconclusive)
	}
	there, known := network.Present(target.Addr)
	switch {
	case !known:
		return health.Answer{}, fmt.Errorf("%w: it has not answered yet", health.ErrInconclusive)
	case !there:
		return health.Answer{}, errors.New("it does not answer")
	default:
		return health.Answer{}, nil
	}
}
