package plan

import (
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

const (
	// nodeGracePeriod is how long a node that fails its check keeps its connections. It covers a live migration or a
	// snapshot, and is also how long the clients of a dead node wait for their reset.
	nodeGracePeriod = 30 * time.Second
	// removeAfterGrace is the Check.OnFailure of a node that has a grace period. It is not part of the API. Release
	// 0.9.0 reads it from a checkpoint as Remove, like every value other than Quiesce.
	removeAfterGrace v1alpha1.OnFailure = "RemoveAfterGracePeriod"
)

// onNodeFailure returns the Check.OnFailure of a pod's node.
func (s *Snapshot) onNodeFailure(vs *parsed.VirtualServer, protocol netstate.Protocol) v1alpha1.OnFailure {
	decided := vs.Policy.OnNodeFailure != "" || vs.Policy.Quiesce || vs.Service.Ordered()
	// A health check or a floating address may select a primary, which must lose its clients when another replaces it.
	selects := len(vs.Checks) > 0 || vs.Policy.Floating != nil
	if decided || selects || !s.leavesAtZero(vs.Service, protocol) {
		return vs.Policy.OnNodeFailure
	}
	return removeAfterGrace
}

// graceStatus returns the status of the check that starts a grace period for a pod's node. Without one, it is Up.
func (e *evaluation) graceStatus(pod netstate.DestinationKey) health.Status {
	for _, check := range e.checksOf(pod) {
		if check.OnFailure == removeAfterGrace {
			return e.health.Status(check.Probe)
		}
	}
	return health.Up
}

// inheritsGrace reports whether a pod's node may be silent, and must wait for its first check result. A new process
// cannot tell why a node has weight 0, so it begins a grace period, which a successful check ends.
func (e *evaluation) inheritsGrace(pod netstate.DestinationKey) bool {
	if e.graceStatus(pod) != health.Unknown {
		return false
	}
	node := e.desired.Delivered[pod].Node(pod)
	before, present := e.inKernel[node]
	if _, evaluated := e.memory.QuorumLost[pod.Service]; !evaluated && present && before.Weight == 0 {
		e.later.Deadlines[node] = e.now.Add(nodeGracePeriod)
		return true
	}
	return e.now.Before(e.memory.Deadlines[node])
}

// keepSilentNodes keeps a node that has failed its check at weight 0 until its grace period ends. It works on the
// destinations of nodes, so it follows collapsePods. It adds none, because a node that the kernel lacks has no
// connections to keep.
func (e *evaluation) keepSilentNodes() {
	statuses := map[netstate.DestinationKey]health.Status{}
	for key, pod := range e.desired.Delivered {
		node := pod.Node(key)
		_, present := e.inKernel[node]
		_, recorded := e.memory.Deadlines[node]
		_, wanted := e.want.Destinations[node]
		inService := wanted && !recorded
		if !present || inService || e.ordered(key.Service) {
			continue
		}
		// A terminating pod has no checks, and stays in the plan for as long as its node is dead. If a node has
		// no other pods, its status is Unknown, so a period that has begun runs out.
		if !pod.Leaving {
			statuses[node] = e.graceStatus(key)
		} else if _, known := statuses[node]; !known {
			statuses[node] = health.Unknown
		}
	}
	for node, status := range statuses {
		e.keepSilentNode(node, status)
	}
}

func (e *evaluation) keepSilentNode(node netstate.DestinationKey, status health.Status) {
	deadline, recorded := e.memory.Deadlines[node]
	_, inherited := e.later.Deadlines[node]
	wasSilent := recorded || inherited
	stillSilent := status == health.Unknown && wasSilent
	silent := status == health.Down || stillSilent
	// A silent node has a weight because of keepSuspects, or because it has a new pod and no check result.
	if !silent || e.want.Destinations[node].Weight > 0 {
		return
	}
	if !recorded {
		deadline = e.now.Add(nodeGracePeriod)
	}
	e.later.Deadlines[node] = deadline
	if !e.now.Before(deadline) {
		delete(e.want.Destinations, node)
		return
	}
	e.evaluateIn(deadline.Sub(e.now))
	e.want.Destinations[node] = netstate.Destination{Method: e.inKernel[node].Method}
}

// HasSilentNode reports whether a node of a kernel's state is in its grace period.
func (m Memory) HasSilentNode(state netstate.State) bool {
	for key := range m.Deadlines {
		if _, present := state.Destinations[key]; present && !state.Services[key.Service].Ordered() {
			return true
		}
	}
	return false
}
