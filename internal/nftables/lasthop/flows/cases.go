// Package flows reconciles a node's conntrack entries with its last hop.
//
// Rules see only the first packet of a flow. Conntrack then keeps the flow on its path for as long as the client sends,
// and a UDP client with a fixed source port never starts a new one. A flow that works therefore stays, and the agent
// deletes one that cannot work: a UDP client then moves, and a TCP client gets a reset.
//
// Start with cases, which is that decision. changes.go finds the flows that a change can affect, and Reconciler reads them.
package flows

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
)

// action is what happens to a conntrack entry.
type action bool

const (
	keep   action = false
	remove action = true
)

// flowCase is one kind of conntrack entry.
type flowCase struct {
	name    string
	applies func(*entry) bool
	action  action
	reason  string
}

// cases are in order of precedence.
var cases = []flowCase{
	{
		"from a port that the node has lost", (*entry).usesLostPort, remove,
		"directors return the replies to another node",
	},
	{
		"TCP of a pod that is no longer selected", (*entry).isFinishing, keep,
		"the pod still has its address, and would not learn of the connection's end",
	},
	{
		"from an address that may be a selected pod's", (*entry).mayBeSelected, keep,
		"a new agent cannot tell before the container runtime or the pod's status names the address",
	},
	{
		"from a VIP without egress", (*entry).usesForeignVIP, remove,
		"the next pod with this address would inherit the VIP",
	},
	{
		"a TCP attempt without the VIP", (*entry).isAttemptWithoutVIP, remove,
		"retransmissions would keep a source that the server may drop",
	},
	{
		"UDP with an outdated source", (*entry).hasOutdatedUDPSource, remove,
		"a fixed port would never get the source that egress prescribes",
	},
	{
		"UDP to the only pod from a rewritten port", (*entry).blocksServedPort, remove,
		"it occupies the only source with which the pod may send to that client",
	},
	{
		"returned by a director", (*entry).wasReturned, remove,
		"a director has chosen this node, and the entry prevents the translation to a pod",
	},
	{
		"UDP that began with a late reply", (*entry).beganWithReply, remove,
		"the client's packets would count as replies, and pass no rule",
	},
	{
		"untranslated UDP without replies", (*entry).isOneWayToVIP, remove,
		"it may predate the rules, and its client has no session to lose",
	},
	{
		"untranslated UDP without an address of the node", (*entry).couldReturnUnseen, remove,
		"if a director chose this node, no rule could tell the returning packets from the client's",
	},
	{
		"untranslated", (*entry).isUntranslated, keep,
		"it is unrelated, or reaches a pod of another node through a director",
	},
	{
		"UDP to a current pod", (*entry).reachesTarget, keep,
		"the rules would create it again",
	},
	{
		"UDP to a finishing pod", (*entry).reachesFinishingPod, keep,
		"drain.udpFlows lets the session finish",
	},
	{
		"UDP to a serving pod of another node", (*entry).reachesRemotePod, keep,
		"kube-proxy or a diversion has chosen a pod that still works",
	},
	{
		"UDP to a former pod", (*entry).isManagedUDP, remove,
		"a fixed port would never reach another pod",
	},
	{
		"to a failed or deleted pod", (*entry).reachesEndedPod, remove,
		"the client must reconnect, and another pod may get the address",
	},
}

var otherwise = flowCase{"translated", nil, keep, "it is unrelated, or a connection that cannot move"}

// entry is a flow with all that the cases need.
type entry struct {
	conntrack.Flow

	desired *desired
	// service is the zero value unless the destination is one.
	service service
	// returned means that a director has sent one of its packets to this node in vain.
	returned bool
}

// classify returns the case of a flow.
func (d *desired) classify(f conntrack.Flow, returned bool) *flowCase {
	e := entry{Flow: f, desired: d, service: d.serviceAt(f.Protocol, f.Destination), returned: returned}
	for i := range cases {
		if cases[i].applies(&e) {
			return &cases[i]
		}
	}
	return &otherwise
}

func (e *entry) isUDP() bool { return e.Protocol == netstate.UDP }

func (e *entry) isUntranslated() bool { return e.Server.Addr() == e.Destination.Addr() }

func (e *entry) wasReturned() bool { return e.returned && e.isUntranslated() && e.service.hasTargets() }

func (e *entry) beganWithReply() bool {
	return e.isUDP() && e.desired.serviceAt(e.Protocol, e.Source).hasTargets()
}

func (e *entry) isOneWayToVIP() bool {
	return e.isUDP() && e.isUntranslated() && !e.Replied && e.service.hasTargets()
}

// couldReturnUnseen is false while the agent does not know the node's addresses yet.
func (e *entry) couldReturnUnseen() bool {
	foreign := len(e.desired.own) > 0 && !slices.Contains(e.desired.own, e.Client.Addr())
	return e.isUDP() && e.isUntranslated() && e.service.hasTargets() && foreign
}

func (e *entry) reachesTarget() bool { return e.isUDP() && includes(e.service.targets, e.Server) }

func (e *entry) reachesFinishingPod() bool {
	return e.isUDP() && includes(e.service.finishing, e.Server)
}

func (e *entry) reachesRemotePod() bool {
	hasServer := func(remote netstate.Endpoints) bool { return remote.Contain(e.Server) }
	return e.isUDP() && slices.ContainsFunc(e.desired.remote[e.Destination.Addr()], hasServer)
}

// isManagedUDP reports whether the agent knows all pods that a UDP flow may have.
func (e *entry) isManagedUDP() bool {
	if e.service.exists() {
		return e.isUDP() && !e.service.open
	}
	return e.isUDP() && e.desired.inherited[e.Destination.Addr()]
}

func (e *entry) reachesEndedPod() bool { return slices.Contains(e.service.ended, e.Server.Addr()) }
