package conditions

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/budget"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// These are not valid names in the API, so they cannot collide with a user's check.
const nodeCheckName, tunnelCheckName = "(node)", "(tunnel)"

// Ports describes each port of a VIP, sorted and without traffic. Servers get their states by the
// same rules as in a VirtualServer's status.
func Ports(address Address, report func(health.Probe) health.Report) []telemetry.Port {
	in := Outcome{Report: report}
	expanded, servers := expandPods(in, address), map[netstate.ServiceKey][]telemetry.Server{}
	described := map[netstate.DestinationKey]bool{}
	for key, destination := range address.State.Destinations {
		if server, ok := unplannedServer(address.Desired, key, destination); ok {
			servers[key.Service] = append(servers[key.Service], server)
			described[key] = server.Kind != telemetry.Node
		}
	}
	summaries, caps := map[netstate.ServiceKey]*serviceSummary{}, budget.CapsIn(address.State)
	for service := range address.Desired.Owners {
		summaries[service] = newServiceSummary(in, address, service)
		summaries[service].capped = caps[service] > 0
	}
	for _, key := range destinationsOf(expanded.Desired) {
		if t := summaries[key.Service]; t != nil {
			found := inspect(in, expanded, key, plan.Server{})
			t.count(key.Addr, found)
			if !described[key] {
				servers[key.Service] = append(servers[key.Service], plannedServer(expanded, key, found, t))
			}
		}
	}
	ports := make([]telemetry.Port, 0, len(address.Desired.Owners))
	for key, owner := range address.Desired.Owners {
		_, lost := address.QuorumLost[key]
		slices.SortFunc(servers[key], func(a, b telemetry.Server) int {
			return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.Kind, b.Kind))
		})
		ports = append(ports, telemetry.Port{
			Target: telemetry.TargetOf(key), Owner: telemetry.Owner{Namespace: owner.Namespace, VirtualServer: owner.Name},
			Scheduler: address.State.Services[key].Scheduler, Marked: key.Marked, Proxied: address.Desired.Policy(key).Proxied,
			Ranges: rangesOf(address.Desired, key), QuorumLost: lost, Servers: servers[key], NoEndpoints: address.Desired.Policy(key).NoEndpoints,
			Capped: summaries[key].capped, Health: portHealth(address, summaries[key]),
		})
	}
	slices.SortFunc(ports, func(a, b telemetry.Port) int { return a.Compare(b.Target) })
	return ports
}

func rangesOf(desired plan.Desired, key netstate.ServiceKey) (ranges []telemetry.PortRange) {
	if desired.Policy(key).SeveralPorts {
		for _, r := range desired.State.PortsOf(key) {
			ranges = append(ranges, telemetry.PortRange{Protocol: r.Protocol.String(), First: r.First, Last: r.Last})
		}
	}
	return ranges
}

// unplannedServer describes a destination in the kernel that is not a real server of the plan: a
// node, the sorry server, or a server that drains after its removal.
func unplannedServer(desired plan.Desired, key netstate.DestinationKey, destination netstate.Destination) (telemetry.Server, bool) {
	server := telemetry.Server{
		Kind: telemetry.RealServer, Address: netip.AddrPortFrom(key.Addr, key.Port),
		Method: destination.Method.String(), Weight: destination.Weight, State: string(v1alpha1.ObservedDraining),
	}
	if destination.Weight > 0 {
		server.State = string(v1alpha1.ObservedUp)
	}
	switch _, planned := desired.Server(key); {
	case desired.IsNode(key, destination):
		server.Kind = telemetry.Node
		server.Address = netip.AddrPortFrom(cmp.Or(desired.Nodes[key.Addr], key.Addr), key.Port)
	case key.Addr == desired.Policy(key.Service).Sorry:
		server.Kind = telemetry.SorryServer
	case planned:
		return telemetry.Server{}, false
	default:
		server.Reason = "no longer a real server"
	}
	return server, true
}

// plannedServer describes a real server. The address must be a result of expandPods.
func plannedServer(address Address, key netstate.DestinationKey, found destinationState, t *serviceSummary) telemetry.Server {
	state := serverState{draining: address.Draining[key]}
	state.add(found, t)
	observed := state.observe()
	server := telemetry.Server{
		Kind: telemetry.RealServer, Address: netip.AddrPortFrom(key.Addr, key.Port), Pod: found.server.Pod,
		State: string(observed.state), Reason: observed.reason, Weight: found.weight,
		Spare: found.cause == plan.Spare && observed.state == v1alpha1.ObservedUp, Ejected: found.cause == plan.Ejected, Suspect: found.cause == plan.Suspect,
	}
	if state.state != v1alpha1.RealServerDisabled {
		server.Cause = cmp.Or(found.server.Reason, found.broken.Reason, found.tunnel.Reason)
		server.Command = address.Broken[key].Command
	}
	if pod, delivered := address.Desired.Delivered[key]; delivered {
		server.Method = string(v1alpha1.ForwardingMethodNode)
		server.Via = cmp.Or(address.Desired.Nodes[pod.By], pod.By)
		if pod.Leaving {
			server.State = string(v1alpha1.ObservedDraining)
		}
	} else if method := cmp.Or(address.Desired.State.Destinations[key].Method, address.State.Destinations[key].Method); method != 0 {
		server.Method = method.String()
	}
	for _, check := range address.Desired.Checks[key] {
		if kind := check.Probe.Target.Type; kind == health.Tunnel {
			check.Name = tunnelCheckName
		} else if kind.ChecksNode() {
			check.Name = nodeCheckName
		}
		// With several ports, a check without a port of its own runs once for each.
		if slices.ContainsFunc(server.Checks, func(c telemetry.Check) bool { return c.Name == check.Name }) {
			check.Name += fmt.Sprintf(" (%d, %s)", check.Probe.Target.Port, check.Probe.Target.Type)
		}
		if report := t.report(check.Probe); !report.LastAttempt.IsZero() {
			server.Checks = append(server.Checks, telemetry.Check{
				Name: check.Name, Error: report.LastError, Seconds: report.LastDuration.Seconds(), Failures: report.Failures,
			})
		}
	}
	return server
}

// ignoredTargetPort names the hosts of a spec on which its targetPort has no effect, or returns "". Such a spec
// is valid, because the targetPort still applies to pods and nodes.
func ignoredTargetPort(spec *v1alpha1.VirtualServerSpec) string {
	remaps := slices.ContainsFunc(spec.Ports, func(p v1alpha1.Port) bool {
		return p.TargetPort != intstr.IntOrString{} && p.TargetPort != intstr.FromInt32(p.Port)
	})
	var hosts string
	switch {
	case !remaps, spec.ForwardingMethod == v1alpha1.ForwardingMethodNAT:
		return ""
	case len(spec.RealServers) > 0 && spec.SorryServer != nil:
		hosts = "realServers and sorryServer"
	case len(spec.RealServers) > 0:
		hosts = "realServers"
	case spec.SorryServer != nil:
		hosts = "sorryServer"
	default:
		return ""
	}
	return "targetPort has no effect on " + hosts + ": without forwardingMethod NAT, a host must listen on the port that clients connect to"
}
