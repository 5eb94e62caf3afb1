// Package twin compares what clients get from a Service with what they get from its twin, which has the same pods and
// which only kube-proxy serves. It is pure. Start with Compare; Differences lists the intended exceptions.
package twin

import (
	"fmt"
	"slices"
)

// Traffic is a kind of connection or flow.
type Traffic string

// The kinds of traffic.
const (
	Short          Traffic = "short connection"
	Busy           Traffic = "busy connection"
	Idle           Traffic = "idle connection"
	HalfClosed     Traffic = "half-closed connection"
	Transfer       Traffic = "large transfer"
	Reconnect      Traffic = "reconnection from one port"
	Invalid        Traffic = "connection with an invalid segment"
	Session        Traffic = "UDP session"
	Datagrams      Traffic = "datagrams up to the pods' MTU"
	LargeDatagrams Traffic = "larger datagrams"
)

// AllTraffic lists the kinds of traffic.
var AllTraffic = []Traffic{Short, Busy, Idle, HalfClosed, Transfer, Reconnect, Invalid, Session, Datagrams, LargeDatagrams}

// PodState is the state of the pod that last answered a connection or a session.
type PodState string

// The states. A new connection has no pod yet.
const (
	NoPod       PodState = "any"
	Ready       PodState = "a ready"
	Unready     PodState = "an unready"
	Terminating PodState = "a terminating"
	Deleted     PodState = "a deleted"
)

// Outcome is ordered from best to worst.
type Outcome int

// The outcomes.
const (
	Worked Outcome = iota
	// Moved means that another pod has answered a session.
	Moved
	Failed
)

// Result is one use of a Service or of its twin.
type Result struct {
	Twin    bool
	Client  string
	Traffic Traffic
	Pod     PodState
	Outcome Outcome
	Detail  string
	Setting
}

// Setting describes a client and its Service, for Differences.
type Setting struct {
	// ModeProxy means that the Service has the ipMode Proxy.
	ModeProxy, IPv6 bool
	// InPod and OnDirector are false for a client behind a tunnel.
	InPod, OnDirector bool
}

func (r Result) String() string {
	return fmt.Sprintf("%s from %s to %s pod: %s", r.Traffic, r.Client, r.Pod, r.Detail)
}

// Comparison classifies the results that did not work.
type Comparison struct {
	// Worse are those of the Service that neither the twin shares nor Differences permits.
	Worse []Result
	// Intended are those that Differences permits, and Shared those that the twin has too.
	Intended, Shared []Result
	// Better are those of the twin that the Service does not share.
	Better []Result
}

// Compare evaluates the results of one phase of an event.
func Compare(results []Result) (c Comparison) {
	for _, r := range results {
		if r.Outcome == Worked {
			continue
		}
		shared := worstOfOther(results, r) >= r.Outcome
		switch {
		case r.Twin && shared:
		case r.Twin:
			c.Better = append(c.Better, r)
		case shared:
			c.Shared = append(c.Shared, r)
		case isIntended(r):
			c.Intended = append(c.Intended, r)
		default:
			c.Worse = append(c.Worse, r)
		}
	}
	return c
}

// worstOfOther returns the worst outcome of the other address in the same case. The two choose different pods, so a case
// has only the state of the pod. Without such a case, the other address counts as working.
func worstOfOther(results []Result, r Result) (worst Outcome) {
	for _, other := range results {
		if other.Client != r.Client || other.Twin == r.Twin {
			continue
		}
		sameCase := other.Traffic == r.Traffic && other.Pod == r.Pod
		// A client that cannot connect at all, as with the policy Local, has nothing to reconnect.
		cannotConnect := r.Traffic == Reconnect && other.Traffic == Short
		if sameCase || cannotConnect {
			worst = max(worst, other.Outcome)
		}
	}
	return worst
}

func isIntended(r Result) bool {
	return slices.ContainsFunc(Differences, func(d Difference) bool { return d.Permits != nil && d.Permits(r) })
}
