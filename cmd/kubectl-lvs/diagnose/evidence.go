package diagnose

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// evidence is everything that is known about one port.
type evidence struct {
	state  *cluster.State
	vs     *v1alpha1.VirtualServer
	target telemetry.Target
	client netip.Addr
	// clientDropped is Query.ClientDropped.
	clientDropped bool
	// ports was read before the probes, and afterProbes after them from those that needSecondReading.
	ports, afterProbes cluster.Ports
	probes             map[cluster.Reporter]telemetry.Probe
	objects            objects

	// The remaining fields are set by choosePort. active is the announcing director, or "".
	pool    []v1alpha1.Director
	usesBGP bool
	policy  v1alpha1.BGPRange
	active  string
	port    telemetry.Port
	// isLive means that port is from a director and not from the status.
	isLive bool
}

func directorOn(node string) cluster.Reporter {
	return cluster.Reporter{Component: cluster.Director, Node: node}
}

// choosePort prefers the active director's view of the port, then a standby's, then the status.
func (e *evidence) choosePort() {
	e.pool = e.state.Pool(e.vs.Spec.DirectorPoolName)
	e.usesBGP = usesBGP(e.pool, e.condition(v1alpha1.ConditionProgrammed))
	e.policy = e.state.Policy(e.vs.Spec.DirectorPoolName, e.target.VIP)
	e.port, e.active = cluster.FromStatus(e.vs, &e.port)
	if e.ports.Find(directorOn(e.active), e.target) != nil {
		e.active = "" // That director's own report decides.
	}
	for i := range e.pool {
		port := e.ports.Find(directorOn(e.pool[i].Name), e.target)
		if port == nil || e.port.Announced || !port.Announced && e.inOtherRack(&e.pool[i]) {
			continue
		}
		e.port, e.isLive = *port, true
		if port.Announced {
			e.active = e.pool[i].Name
		}
	}
	e.dropRemoteProbes()
}

// needSecondReading returns the responsive reporters whose counters can locate a failed probe: the directors, and the
// agents of the nodes that may have lost one. In a large cluster, each further request would open a port forward.
func (e *evidence) needSecondReading(from []cluster.Reporter) []cluster.Reporter {
	suspects, failedThrough := map[string]bool{}, false
	for _, probe := range e.probes {
		failedThrough = failedThrough || failed(probe.Through)
		for _, server := range probe.Servers {
			if !failed(server.VIP) {
				continue
			}
			if node := e.state.NodeOf(server.Address.Addr()); node != nil {
				suspects[node.Name] = true
			}
		}
	}
	// A connection through the active director can have gone to any node.
	return slices.DeleteFunc(slices.Clone(from), func(r cluster.Reporter) bool {
		_, responded := e.probes[r]
		mayHaveLost := failedThrough || suspects[r.Node]
		return !responded || r.Component == cluster.Agent && !mayHaveLost
	})
}

// conditionOf returns the zero Condition if there is none of that type.
func conditionOf(conditions []metav1.Condition, kind string) metav1.Condition {
	if c := meta.FindStatusCondition(conditions, kind); c != nil {
		return *c
	}
	return metav1.Condition{}
}

// condition returns a condition of the VirtualServer, or the zero Condition if it is outdated.
func (e *evidence) condition(kind string) metav1.Condition {
	if e.vs.Status.ObservedGeneration < e.vs.Generation {
		return metav1.Condition{}
	}
	return conditionOf(e.vs.Status.Conditions, kind)
}

func (e *evidence) rejected() bool {
	return e.condition(v1alpha1.ConditionAccepted).Status == metav1.ConditionFalse
}

// selectsNodes reports whether the real servers are nodes. They cannot be combined with pods or hosts.
func selectsNodes(vs *v1alpha1.VirtualServer) bool {
	return vs.Spec.NodeSelector != nil
}

// backends names the destinations of a node's last hop in messages.
func backends(vs *v1alpha1.VirtualServer) string {
	if selectsNodes(vs) {
		return "own ports"
	}
	return "pods"
}

// inService returns the servers of a kind that get new connections.
func (e *evidence) inService(kind telemetry.Kind) []telemetry.Server {
	return slices.DeleteFunc(slices.Clone(e.port.Servers), func(s telemetry.Server) bool { return s.Kind != kind || s.Weight == 0 })
}

func probeOf(probe telemetry.Probe, server netip.AddrPort) telemetry.ServerProbe {
	if i := slices.IndexFunc(probe.Servers, func(s telemetry.ServerProbe) bool { return s.Address == server }); i >= 0 {
		return probe.Servers[i]
	}
	return telemetry.ServerProbe{}
}

// probed returns the active director's result for a server. A director cannot send packets to its
// own node, so a standby's result replaces a missing one.
func (e *evidence) probed(server netip.AddrPort) telemetry.ServerProbe {
	result := probeOf(e.probes[directorOn(e.active)], server)
	for i := range e.pool {
		if other := probeOf(e.probes[directorOn(e.pool[i].Name)], server); result.MAC == "" && !result.Absent && other.MAC != "" {
			other.Routed = result.Routed
			other.OnLink = result.OnLink
			return other
		}
	}
	return result
}

// through returns the best reply that a standby got through the active director, and that standby.
func (e *evidence) through() (reply telemetry.Reply, from string) {
	if e.policy.Announce == v1alpha1.AnnounceBGP {
		return "", "" // Only a host other than the director can have answered ARP or NDP.
	}
	for i := range e.pool {
		node := e.pool[i].Name
		got := e.probes[directorOn(node)].Through
		isInconclusive := e.mayDropOwnProbe(&e.pool[i]) || e.sharesNATNetwork(&e.pool[i])
		if got == telemetry.Silent && isInconclusive {
			continue
		}
		if node != e.active && got != "" && reply != telemetry.Accepted {
			reply, from = got, node
		}
	}
	return reply, from
}

// answersFrom returns a node whose connection to the VIP has reached a server, or "". Clients' handshakes do not
// count, because they may precede a fault.
func (e *evidence) answersFrom() string {
	// A director answers a standby's probe of a marked service itself.
	if reply, from := e.through(); reply == telemetry.Accepted && !e.port.Marked {
		return from
	}
	if e.port.Proxied && e.probes[directorOn(e.active)].Through == telemetry.Accepted {
		return e.active
	}
	return ""
}

// failed reports whether a SYN was sent and not accepted.
func failed(reply telemetry.Reply) bool { return reply != "" && reply != telemetry.Accepted }
