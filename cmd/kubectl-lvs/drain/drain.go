// Package drain implements kubectl lvs drain and enable. This file selects real servers and
// evaluates their state, connections.go selects their connections, and annotate.go writes the annotations.
// Start with ParseSubject.
package drain

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Subject selects real servers by exactly one of Address, Pod and Node.
type Subject struct {
	Address netip.Addr
	// VirtualServer restricts Address to the VirtualServers of this name.
	VirtualServer string
	Pod           types.NamespacedName
	Node          string

	// pods holds Pod, or after Resolve the pods of Node.
	pods map[types.NamespacedName]bool
}

// ParseSubject parses [server/]ADDRESS, pod/NAME or node/NAME.
func ParseSubject(text, namespace, virtualServer string) (*Subject, error) {
	s := &Subject{VirtualServer: virtualServer, pods: map[types.NamespacedName]bool{}}
	kind, name, _ := strings.Cut(text, "/")
	switch addr, err := netip.ParseAddr(strings.TrimPrefix(text, "server/")); {
	case err == nil:
		s.Address = addr.Unmap().WithZone("")
	case name != "" && slices.Contains([]string{"pod", "pods", "po"}, strings.ToLower(kind)):
		s.Pod = types.NamespacedName{Namespace: namespace, Name: name}
		s.pods[s.Pod] = true
	case name != "" && slices.Contains([]string{"node", "nodes", "no"}, strings.ToLower(kind)):
		s.Node = name
	default:
		return nil, fmt.Errorf("%.80q is not an IP address without a port, pod/NAME or node/NAME", text)
	}
	if virtualServer != "" && !s.Address.IsValid() {
		return nil, errors.New("--virtualserver applies only to an address; a pod or a node is drained in all VirtualServers")
	}
	return s, nil
}

func (s *Subject) matches(port *overview.Port, server *overview.Server) bool {
	byAddress := server.Address.Addr() == s.Address && (s.VirtualServer == "" || s.VirtualServer == port.VirtualServer)
	if node := cluster.SelectedNode(&server.Server); node != "" {
		return byAddress || node == s.Node
	}
	selected := byAddress || s.pods[types.NamespacedName{Namespace: port.Namespace, Name: server.Pod}]
	return server.Kind == telemetry.RealServer && selected
}

// usable includes a spare, because it can get new connections at any time.
func usable(server *overview.Server) bool {
	return server.Weight > 0 || server.Spare
}

// LastServerOf returns the ports that a drain would leave without a real server.
func (s *Subject) LastServerOf(o *overview.Overview) (ports []string) {
	for i := range o.Ports {
		port, inService := &o.Ports[i], map[bool]int{}
		for _, server := range port.Servers {
			if server.Kind == telemetry.RealServer && usable(&server) {
				inService[s.matches(port, &server)]++
			}
		}
		if inService[true] > 0 && inService[false] == 0 {
			ports = append(ports, port.String())
		}
	}
	return ports
}

// Agents returns the agents that count the subject's connections.
func (s *Subject) Agents(o *overview.Overview) (agents []cluster.Reporter) {
	for i := range o.Ports {
		for _, server := range o.Ports[i].Servers {
			agent := cluster.Reporter{Component: cluster.Agent, Node: server.Node}
			if server.Via.IsValid() && server.Node != "" && s.matches(&o.Ports[i], &server) && !slices.Contains(agents, agent) {
				agents = append(agents, agent)
			}
		}
	}
	return agents
}

// Progress describes how far a drain, or else its end, has come. A drain is not done while any
// count is unknown.
func (s *Subject) Progress(o *overview.Overview, drained bool) (text string, done bool) {
	var selected []overview.Server
	var connections uint32
	uncounted := false
	for i := range o.Ports {
		for _, server := range o.Ports[i].Servers {
			if s.matches(&o.Ports[i], &server) {
				selected = append(selected, server)
				connections += established(o, &o.Ports[i], &server)
				uncounted = uncounted || !isCounted(&o.Ports[i], &server)
			}
		}
	}
	pending := slices.IndexFunc(selected, func(server overview.Server) bool { return usable(&server) == drained })
	switch {
	case len(selected) == 0 && drained && len(o.Gaps) > 0:
		return "It is not among the real servers that could be read.", false
	case len(selected) == 0:
		return "No VirtualServer uses it.", true
	case pending >= 0 && drained:
		return "Waiting for the directors to stop new connections.", false
	case pending >= 0:
		return fmt.Sprintf("%s is %s: %s", selected[pending].Address.Addr(), selected[pending].State, selected[pending].Reason), false
	case !drained && !slices.ContainsFunc(selected, func(server overview.Server) bool { return !server.Spare }):
		return "It is a spare of a floating address.", true
	case !drained:
		return "It gets new connections.", true
	case uncounted:
		return fmt.Sprintf("Connections left: at least %d; some could not be counted", connections), false
	default:
		return fmt.Sprintf("Connections left: %d", connections), connections == 0
	}
}

// isCounted reports whether established is exact. A directly routed server without counters is not in the kernel, and has
// no connections.
func isCounted(port *overview.Port, server *overview.Server) bool {
	return port.Live && (server.Traffic != nil || !server.Via.IsValid())
}

// established returns the number of a server's connections. With BGP and the scheduler mh, each director forwards some, and
// may not know those of the others. It takes the largest count, because a sum would repeat the connections that are synced.
func established(o *overview.Overview, port *overview.Port, server *overview.Server) (count uint32) {
	if server.Traffic != nil {
		count = server.Traffic.Active
	}
	if port.Scheduler != string(v1alpha1.SchedulerMaglevHashing) {
		return count // The standbys have only copies, which can outlast their connections.
	}
	for i := range o.Directors {
		d := &o.Directors[i]
		n := slices.IndexFunc(d.Ports, func(p overview.Port) bool { return p.Target == port.Target })
		if len(d.BGPPeers) == 0 || n < 0 {
			continue
		}
		for _, other := range d.Ports[n].Servers {
			if other.Address == server.Address && other.Kind == server.Kind && other.Traffic != nil {
				count = max(count, other.Traffic.Active)
			}
		}
	}
	return count
}
