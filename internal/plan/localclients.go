package plan

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// divert decides whether the node's own pods and processes must avoid the node's pods for one
// port, and returns the endpoints on other nodes that they use instead. Without such endpoints
// they connect through the directors.
//
// Remote endpoints are preferred because a connection that a director sends back to the client's
// own node fails, and a director can see a pod become ready before the agent does.
func (s *Seen) divert(c *claim, p port, vip netip.Addr, best eagerness) (diverted bool, remote []netstate.Backend) {
	if best == eager || best == unproven {
		return false, nil
	}
	remote = s.remote(c, p, vip)
	if best == parting && c.selection.service != "" && len(remote) == 0 {
		return false, nil // The terminating pods are the last ones, see keepLastPods.
	}
	if len(c.checks) > 0 {
		return true, nil // Only the directors know the health of remote pods.
	}
	return true, remote
}

// remote returns, in order, the ready endpoints on other nodes for one port of a VIP.
func (s *Seen) remote(c *claim, p port, vip netip.Addr) []netstate.Backend {
	var remote []netstate.Backend
	only := c.countOf(p.protocol) == 1
	for _, e := range s.Remote[types.NamespacedName{Namespace: c.name.Namespace, Name: c.selection.service}] {
		if _, drained := c.drained.addresses[e.Addr]; drained || e.Addr.BitLen() != vip.BitLen() || !isUnicast(e.Addr) {
			continue
		}
		pod := candidate{by: throughNode, ports: [][]EndpointPort{e.Ports}}
		if listening, mismatch := pod.listens(p, only); mismatch == nil {
			remote = append(remote, netstate.Backend{Addr: e.Addr, Port: listening, Weight: 1})
		}
	}
	slices.SortFunc(remote, netstate.Backend.Compare)
	return slices.Compact(remote)
}

// masqueraded returns, in order, the pods whose replies would bypass the node, so that the node
// could not reverse the DNAT. Candidates must be ordered by address.
func (s *Seen) masqueraded(snapshot *Snapshot, candidates []*candidate) []netip.Addr {
	var pods []netip.Addr
	for _, c := range candidates {
		if !c.pod.HostNetwork && snapshot.onSegment(c.addr) && (s.TracksReplies == nil || !s.TracksReplies(c.addr)) {
			pods = append(pods, c.addr)
		}
	}
	return pods
}
