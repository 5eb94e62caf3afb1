package trace

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// maxNodes limits the nodes that capture at once, because each takes a connection through the API server.
const maxNodes = 64

// selection is the port to trace.
type selection struct {
	vs *v1alpha1.VirtualServer
	// service is the IPVS service that contains target.
	service telemetry.Port
	// target has the port 0 for a range of which the query names no port.
	target telemetry.Target
}

func selections(state *cluster.State, q diagnose.Query) (all []selection) {
	for i := range state.VirtualServers {
		vs := &state.VirtualServers[i]
		if !q.Selects(vs) || meta.IsStatusConditionFalse(vs.Status.Conditions, v1alpha1.ConditionAccepted) {
			continue
		}
		for _, service := range cluster.SpecPorts(vs) {
			for _, target := range targetsOf(&service, q) {
				all = append(all, selection{vs, service, target})
			}
		}
	}
	return all
}

func targetsOf(service *telemetry.Port, q diagnose.Query) (targets []telemetry.Target) {
	if len(service.Ranges) == 0 && q.Covers(service) {
		return []telemetry.Target{service.Target}
	}
	for _, r := range service.Ranges {
		target := telemetry.Target{VIP: service.VIP, Port: r.First, Protocol: r.Protocol}
		if !q.Covers(&telemetry.Port{Target: target, Ranges: []telemetry.PortRange{r}}) {
			continue
		}
		if r.First != r.Last {
			target.Port = q.Target.Port
		}
		targets = append(targets, target)
	}
	return targets
}

// choosePort returns the first port that the client can use, with a warning if there are others.
func choosePort(state *cluster.State, q diagnose.Query, hasRoute func(netip.AddrPort) bool) (_ *selection, gaps []string, _ error) {
	all := selections(state, q)
	if len(all) == 0 {
		return nil, nil, nil
	}
	var usable, unrouted []selection
	var refusal error
	for _, s := range all {
		switch {
		case q.Client.IsValid() && q.Client.Is4() != s.target.VIP.Is4():
			refusal = cmp.Or(refusal, fmt.Errorf("--from %s and the VIP %s are of different IP families", q.Client, s.target.VIP))
		case s.target.Port == 0:
			refusal = fmt.Errorf("%s is a range of ports; name one as ADDRESS:PORT", s.service.Name())
		case q.Client.IsValid():
			usable = append(usable, s)
		case !s.target.IsTCP():
			refusal = fmt.Errorf("only a real client can test %s; add --from ADDRESS, and run the client meanwhile", s.target)
		case hasRoute(netip.AddrPortFrom(s.target.VIP, s.target.Port)):
			usable = append(usable, s)
		default:
			unrouted = append(unrouted, s)
		}
	}
	usable = append(usable, unrouted...)
	if len(usable) == 0 {
		return nil, nil, refusal
	}
	if len(all) > 1 {
		gaps = []string{fmt.Sprintf("only %s was traced; name another port as ADDRESS:PORT/PROTOCOL", usable[0].target)}
	}
	return &usable[0], gaps, nil
}

// chooseReporters returns one reporter for each node. A director sees the same interfaces as its node's agent.
func chooseReporters(state *cluster.State, vs *v1alpha1.VirtualServer, only []string) ([]cluster.Reporter, error) {
	all := state.Reporters(*vs)
	for _, node := range only {
		if !slices.ContainsFunc(all, func(r cluster.Reporter) bool { return r.Node == node }) {
			return nil, fmt.Errorf("--node %q has no server of VirtualServer %s/%s", node, vs.Namespace, vs.Name)
		}
	}
	chosen := slices.DeleteFunc(slices.Clone(all), func(r cluster.Reporter) bool {
		if r.Component == cluster.Director {
			return false
		}
		if slices.Contains(all, cluster.Reporter{Component: cluster.Director, Node: r.Node}) {
			return state.Pod(cluster.Director, r.Node) != nil
		}
		return len(only) > 0 && !slices.Contains(only, r.Node)
	})
	if len(chosen) > maxNodes {
		return nil, fmt.Errorf("the trace needs %d nodes, and the limit is %d; select the servers' nodes with --node", len(chosen), maxNodes)
	}
	return chosen, nil
}
