// Package hosts decides whether the hosts of real servers are alive, reachable, and able to deliver connections.
// Its results remove the nodes of pods, and the hosts of a floating address. Other external hosts are removed only by
// the health checks of their VirtualServer.
//
// Start with Assess, a pure function of the Evidence on one host. A Table keeps one record for each host, which
// monitor.go, check.go, confirm.go and peers.go fill. Health checks use the assessment to remove servers, and
// CutOff uses it to move VIPs to a director that reaches them.
package hosts

// Signal summarizes the probes of one kind.
type Signal int

const (
	// Untested means that too few probes were sent for a result.
	Untested Signal = iota
	// Answers means that the host answers.
	Answers
	// NeverAnswered is what a firewall causes too, so it counts only for ARP.
	NeverAnswered
	// Stopped means that the host answered before, and no longer does.
	Stopped
)

// Rules is the state of the rules with which a node delivers connections to its pods.
type Rules int

const (
	// InPlace means that the node has shown its rules, needs none, or has never answered a probe of them.
	InPlace Rules = iota
	// Unproven means that it may have rebooted since it showed them.
	Unproven
	// Lacking means that it has shown that it has none.
	Lacking
)

// Evidence is all that a director knows about a host.
type Evidence struct {
	// Routed means that the host is behind a router, and NoRoute that this node cannot send to it.
	Routed, NoRoute bool
	// ARP includes NDP. A switch may answer it for a dead host, but only the host itself answers Echo and TCP.
	// TCP omits the probes from before Echo stopped.
	ARP, Echo, TCP Signal
	Rules          Rules
	// AnswersPeer means that another director can use the host, and LeaseRenewed that its kubelet runs.
	AnswersPeer, LeaseRenewed bool
}

// Reach is what a director's own probes show.
type Reach int

const (
	// Unknown means that the probes have no result yet.
	Unknown Reach = iota
	// Reached means that the host itself answers.
	Reached
	// Resolved means that only ARP has ever been answered.
	Resolved
	// Silent means that the host has stopped answering. It is dead, cut off, or has a new firewall rule.
	Silent
	// Unreachable means that no packet can be sent to the host.
	Unreachable
)

func (r Reach) failed() bool { return r == Silent || r == Unreachable }

// Assessment is the conclusion from Evidence.
type Assessment struct {
	Reach Reach
	// Alive means that the host appears to run, to this director or to others.
	Alive bool
	// Delivers means that this director may send it connections.
	Delivers bool
}

// Assess weighs the evidence.
func Assess(e Evidence) Assessment {
	a := Assessment{Reach: reachOf(e)}
	switch a.Reach {
	case Reached, Resolved:
		a.Alive = true
		a.Delivers = e.Rules == InPlace
	case Silent:
		// A dead host behind a switch that answers ARP for it looks like a live host with a new firewall rule. Only
		// another director or the kubelet's Lease tells them apart.
		a.Alive = e.AnswersPeer || e.LeaseRenewed
		// A live host whose address resolves has a firewall, which also keeps it from proving its rules.
		// Behind a router, the path may be broken instead.
		a.Delivers = a.Alive && !e.Routed && e.Rules != Lacking
	case Unknown, Unreachable:
	}
	return a
}

func reachOf(e Evidence) Reach {
	switch {
	case e.NoRoute, e.ARP == NeverAnswered, e.ARP == Stopped:
		return Unreachable
	case e.Routed && e.TCP == Stopped:
		return Silent // Echo requests to a routed host are slower to show a failure.
	case e.Echo == Answers, e.TCP == Answers:
		return Reached
	case e.Echo == Stopped, e.TCP == Stopped:
		return Silent
	case e.ARP == Answers:
		return Resolved
	default:
		return Unknown
	}
}
