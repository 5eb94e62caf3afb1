//go:build rig

package native

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

// cluster is a pair of directors and a worker with an agent and the manager, among simulated nodes.
type cluster struct {
	*rigtest.Rig

	simulated *simulation.Cluster
	size      int
	worker    *rigtest.Node
	// activeNode is the node of active.
	activeNode                      *rigtest.Node
	active, standby, agent, manager *process
	processes                       []*process
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	r := newSite(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: spec.Allow[0].Addresses}}
	})
	addDirectors(t, r, current, 2)
	host := network.Worker(1)
	host.Name = simulation.NodeName(0)
	c := &cluster{Rig: r, simulated: &simulation.Cluster{API: r.API}, worker: addNode(t, r, host, nil)}
	rigtest.Must(t, network.Batch(t.Context(), "ip", []string{
		"link add cni0 up type veth peer name pods", "link set pods up", "address add " + simulation.PodIP(0, 1) + "/24 dev cni0",
	}, "-n", host.Name))
	return c
}

// start grows the cluster, starts all programs and waits until every pod is in service. The returned function
// reports each program's peak memory since its start.
func (c *cluster) start(t *testing.T, size int) (peaks func() map[*process]float64) {
	t.Helper()
	c.grow(t, size)
	return c.startPrograms(t)
}

func (c *cluster) grow(t *testing.T, size int) {
	t.Helper()
	c.size = size
	rigtest.Must(t, c.simulated.Grow(t.Context(), size))
	// Flannel's host-gw and Calico add a route through each node.
	var routes []string
	for n := 1; n < size; n++ {
		routes = append(routes, "route replace "+simulation.PodIP(n, 0)+"/24 via "+simulation.NodeIP(n))
	}
	for _, node := range append([]*rigtest.Node{c.worker}, c.Directors...) {
		rigtest.Must(t, network.Batch(t.Context(), "ip", routes, "-n", node.Name))
	}
}

// startPrograms is start for a cluster that has its size.
func (c *cluster) startPrograms(t *testing.T) (peaks func() map[*process]float64) {
	t.Helper()
	c.active = processOf("", c.Directors[0], c.Directors[0].Director)
	c.standby = processOf("", c.Directors[1], c.Directors[1].Director)
	c.agent = processOf("agent", c.worker, c.worker.Agent)
	c.manager = processOf("manager", c.worker, c.worker.Manager)
	c.processes = []*process{c.active, c.standby, c.agent, c.manager}
	for _, p := range c.processes {
		p.daemon.Start(t)
	}
	peaks = watchMemory(t, c.processes)
	c.awaitStatuses(t, c.simulated.Balanced...)
	c.AwaitCandidates(t)
	c.activeNode = c.Holder(t, 0)
	if c.activeNode != c.Directors[0] {
		c.active, c.standby = c.standby, c.active
	}
	c.active.name, c.standby.name = "active director", "standby"
	c.processes = []*process{c.active, c.standby, c.agent, c.manager}
	return peaks
}

// stop kills the operator's programs, and deletes their Leases.
func (c *cluster) stop(t *testing.T) {
	t.Helper()
	for _, p := range []*process{c.active, c.standby, c.agent, c.manager} {
		p.daemon.Kill(t)
	}
	rigtest.Must(t, c.API.DeleteAllOf(t.Context(), &coordinationv1.Lease{}, client.InNamespace(objects.Namespace)))
}

func (c *cluster) awaitStatuses(t *testing.T, apps ...*simulation.App) {
	t.Helper()
	for _, app := range apps {
		rigtest.Eventually(t, time.Minute+time.Duration(c.size)*time.Second/3, func() error {
			var vs v1alpha1.VirtualServer
			return errors.Join(c.API.Get(t.Context(), app.VirtualServer(), &vs), app.CheckStatus(&vs.Status))
		})
	}
}

func (c *cluster) measure(t *testing.T, phase string, run func()) costs {
	t.Helper()
	return measure(t, fmt.Sprint(c.size, " ", phase), c.processes, run)
}

// apps returns ordinary balanced apps that have a pod on the real agent's node, or that have none.
func (c *cluster) apps(count int, local bool) []*simulation.App {
	return slices.DeleteFunc(slices.Clone(c.simulated.Balanced[1:]), func(app *simulation.App) bool {
		return slices.Contains(app.Nodes(), 0) != local
	})[:count]
}

// replaceOneEach replaces the pod on the lowest node of each app, and waits until the statuses show that. No status
// write covers two pods. The offset between the apps keeps the agent from combining their events.
func (c *cluster) replaceOneEach(t *testing.T, apps []*simulation.App, offset time.Duration) {
	t.Helper()
	var rollouts errgroup.Group
	for _, app := range apps {
		rollouts.Go(func() error { return c.simulated.Replace(t.Context(), app, slices.Min(app.Nodes())) })
		time.Sleep(offset)
	}
	rigtest.Must(t, rollouts.Wait())
	c.awaitStatuses(t, apps...)
}
