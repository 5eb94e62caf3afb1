package preflight

import (
	"context"
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const portsCheck = "ports"

// gatherOverview reads what kubectl lvs status -A shows. Without the permission for that, it has only the directors.
func (f *Facts) gatherOverview(ctx context.Context, c *cluster.Client, state *cluster.State, ports cluster.Ports) {
	var servers v1alpha1.VirtualServerList
	if c.List(ctx, &servers) == nil {
		state.VirtualServers = servers.Items
	}
	f.Overview = *overview.Build(state, ports, nil, f.Now)
}

// health warns of the directors that are down, and of the ports that are not healthy.
func (f *Facts) health() []Result {
	return slices.Concat(deadDirectors(f.Overview.Directors), unhealthyPorts(f.Overview.Ports))
}

func deadDirectors(directors []overview.Director) (warnings []Result) {
	running := map[string]int{}
	for i := range directors {
		if directors[i].Role != overview.Down {
			running[directors[i].Pool]++
		}
	}
	for i := range directors {
		if d := &directors[i]; d.Role == overview.Down {
			impact := map[int]string{0: ", and no other announces its VIPs", 1: ", so there is no failover"}[running[d.Pool]]
			warnings = append(warnings, Result{Name: standbyCheck, Status: Warning, Message: fmt.Sprintf(
				"the director %s of DirectorPool %s is down (%s)%s; restore it before you drain or reboot another", d.Name, d.Pool, d.Problem, impact)})
		}
	}
	return warnings
}

// unhealthyPorts returns one warning for each health, so that an outage of many ports does not fill the screen.
func unhealthyPorts(ports []overview.Port) (warnings []Result) {
	var firsts []*overview.Port
	names := map[telemetry.Health][]string{}
	for i := range ports {
		port := &ports[i]
		if port.Problem == "" || port.Problem == v1alpha1.ReasonPending {
			continue
		}
		if names[port.Health] == nil {
			firsts = append(firsts, port)
		}
		names[port.Health] = append(names[port.Health], fmt.Sprintf("%s (%s/%s)", port.Name(), port.Namespace, port.VirtualServer))
	}
	for _, port := range firsts {
		warnings = append(warnings, Result{Name: portsCheck, Status: Warning, Message: fmt.Sprintf(
			"%s on %s; run: kubectl lvs why -n %s vs/%s", port.Health, summarize(names[port.Health]), port.Namespace, port.VirtualServer)})
	}
	return warnings
}
