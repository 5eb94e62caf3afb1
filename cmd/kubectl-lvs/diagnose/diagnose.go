// Package diagnose implements kubectl lvs why. It follows a packet from the client to the real
// server and back, and stops at the first step that fails.
//
// Start with Run, which gathers the evidence. The steps that evaluate it do no I/O: allocation.go
// and admission.go cover the API objects, director.go, conflict.go, routes.go and firewall.go the way into IPVS,
// servers.go the real servers, network.go the way to them, lasthop.go the nodes, returnpath.go the replies,
// and hosts.go NAT and TUN. ports.go explains mistaken ports. policy.go and racks.go add BGP's settings.
// egress.go follows the connections that pods open, and reversepath.go reports IPv6 filters.
// hostports.go reports pods that take a VIP's port. The steps return remedies as data, which remedies.go
// passes to package remedy. Live data takes precedence over a status, which can be stale.
package diagnose

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/hostport"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// maxPaths limits the ports that one run probes, and maxConcurrentPaths those probed at once.
	maxPaths           = 16
	maxConcurrentPaths = 4
)

// Cluster is the part of cluster.Client that Run uses.
type Cluster interface {
	client.Reader
	Ports(context.Context, *cluster.State, []cluster.Reporter, netip.Addr) (cluster.Ports, []string)
	Probe(
		context.Context, *cluster.State, []cluster.Reporter, telemetry.Target, telemetry.Senders,
	) (map[cluster.Reporter]telemetry.Probe, []string)
	TestEgress(context.Context, *cluster.State, []cluster.Reporter, netip.Addr) (map[cluster.Reporter]telemetry.Egress, []string)
}

// Run diagnoses the ports that a query selects. It returns an error only if it cannot read the
// Service that the query names.
func Run(ctx context.Context, c Cluster, state *cluster.State, q Query) (Report, error) {
	var service *corev1.Service
	if q.Service != "" {
		service = &corev1.Service{}
		if err := c.Get(ctx, client.ObjectKey{Namespace: q.Namespace, Name: q.Service}, service); client.IgnoreNotFound(err) != nil {
			return Report{}, err
		} else if err != nil {
			service = nil
		}
	}
	report, selected := Report{Status: OK, Gaps: state.Gaps}, selectPorts(state, q)
	if f, stop := unallocated(state, q, service, len(selected) > 0); stop {
		site := remedy.ForService(state, q.Namespace, q.Service)
		if f.status == Failed && f.problem.Cause == CausePortNotExposed {
			site.VirtualServer = firstSelected(state, q)
			f = explainNodePort(f, q.Target, servicesOn(ctx, c, state, q))
		}
		if f.status == Failed && f.problem.Cause == CauseNoManager {
			f = explainStoppedManager(ctx, c, state.Operator, f)
		}
		path := Path{Subject: q.String()}
		path.add("allocated", f)
		path.advise(ctx, c, site)
		report.Status, report.Paths = path.Status, []Path{path}
		return report, nil
	}
	if len(selected) > maxPaths {
		report.Gaps = cluster.MergeGaps(report.Gaps, fmt.Sprintf("only %d of %d ports were tested; name others as ADDRESS:PORT", maxPaths, len(selected)))
		report.Status, selected = Unknown, selected[:maxPaths]
	}
	report.Gaps = cluster.MergeGaps(report.Gaps, gather(ctx, c, state, selected)...)
	hostPorts := hostport.NewFinder(c, state.Directors, state.Pools)
	for _, e := range selected {
		e.clientDropped = q.ClientDropped
		path := diagnosePort(ctx, c, e, hostPorts)
		report.Status = worse(report.Status, path.Status)
		report.Paths = append(report.Paths, path)
	}
	report.Gaps = cluster.MergeGaps(report.Gaps, hostPorts.Gap())
	if q.Target.Port == 0 {
		report.addEgress(ctx, c, selected, service)
	}
	return report, ctx.Err()
}

// diagnosePort reads the objects that affect one port, and follows its path.
func diagnosePort(ctx context.Context, api client.Reader, e *evidence, hostPorts *hostport.Finder) Path {
	e.choosePort()
	e.objects = readObjects(ctx, api, e.vs, e.port.Proxied, e.hops())
	if len(e.inService(telemetry.RealServer)) == 0 {
		e.objects.enable = enableCommand(ctx, api, e.vs, e.port.Servers)
	}
	e.objects.clientNode = filteredClientNode(ctx, api, e)
	if !e.rejected() {
		e.objects.hostPorts = hostPorts.Find(ctx, e.vs, &e.port)
	}
	path := e.follow()
	path.advise(ctx, api, e.site())
	return path
}

// selectPorts omits rejected VirtualServers if the query is for an address that an accepted one has.
func selectPorts(state *cluster.State, q Query) (selected []*evidence) {
	for i := range state.VirtualServers {
		vs := &state.VirtualServers[i]
		if !q.Selects(vs) {
			continue
		}
		for _, port := range cluster.SpecPorts(vs) {
			if q.Covers(&port) {
				selected = append(selected, &evidence{state: state, vs: vs, target: port.Target, port: port, client: q.Client.Unmap()})
			}
		}
	}
	if accepted := slices.DeleteFunc(slices.Clone(selected), (*evidence).rejected); q.Target.VIP.IsValid() && len(accepted) > 0 {
		return accepted
	}
	return selected
}

// gather adds live data to the evidence. It waits for an unresponsive reporter only once.
func gather(ctx context.Context, c Cluster, state *cluster.State, selected []*evidence) []string {
	selected = slices.DeleteFunc(slices.Clone(selected), (*evidence).rejected)
	if len(selected) == 0 {
		return nil
	}
	var servers []v1alpha1.VirtualServer
	vip := selected[0].target.VIP
	for _, e := range selected {
		servers = append(servers, *e.vs)
		if e.target.VIP != vip {
			vip = netip.Addr{}
		}
	}
	ports, gaps := c.Ports(ctx, state, state.Reporters(servers...), vip)
	more := make([][]string, len(selected))
	var group errgroup.Group
	group.SetLimit(maxConcurrentPaths)
	for i, e := range selected {
		group.Go(func() error {
			from := slices.DeleteFunc(state.Reporters(*e.vs), func(r cluster.Reporter) bool { return ports.Find(r, e.target) == nil })
			e.ports = ports
			e.probes, more[i] = c.Probe(ctx, state, from, e.target, e.senders())
			e.afterProbes, _ = c.Ports(ctx, state, e.needSecondReading(from), e.target.VIP)
			return nil
		})
	}
	_ = group.Wait() // Failures are gaps.
	return slices.Concat(append(more, gaps)...)
}

// follow evaluates the steps in the order of a packet's path.
func (e *evidence) follow() Path {
	path := Path{Subject: e.port.Name(), AnswersFrom: e.answersFrom()}
	tunnels, tunnelFails := e.nodeTunnels()
	omitted := map[string]bool{
		"routed": !e.usesBGP, "balancing": e.objects.balancing.Status == "",
		"host port": len(e.objects.hostPorts) == 0, "network": !e.networkDrops(), stepTunnel: !tunnelFails,
		"connections": !e.isCapped(),
	}
	for _, step := range []struct {
		name     string
		evaluate func() finding
	}{
		{"allocated", e.allocated},
		{"balancing", func() finding { return declaredBalancing(e.objects.balancing) }},
		{"accepted", e.accepted},
		{"announced", e.announced},
		{"routed", e.routing().routed},
		{"host port", func() finding { return e.capturedByHostPort() }},
		{"connections", e.tableFull}, // A cap also refuses the probes on which the next steps rely.
		{"firewall", e.firewall},
		{"programmed", e.programmed},
		{stepTunnel, func() finding { return tunnels }},
		{"servers", e.servers},
		{"network", func() finding { return e.droppedByNetwork() }},
		{"VIP on server", e.directServers},
		{"last hop", e.lastHop},
		{"return path", e.returnPath},
	} {
		if omitted[step.name] {
			continue
		}
		f := step.evaluate()
		if f.status == Failed && slices.Contains([]string{"firewall", "last hop", "return path"}, step.name) {
			f = f.with(e.possibleFilters()...)
		}
		path.add(step.name, f)
		if path.Status == Failed {
			return path
		}
	}
	// This is last, so that it hides no fault that affects all clients now.
	if f, filtered := e.filteredElsewhere(); filtered {
		path.add("reverse path", f)
	}
	return path
}
