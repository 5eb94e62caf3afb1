package conditions

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// readiness is the content of a Ready condition.
type readiness struct {
	status          metav1.ConditionStatus
	reason, message string
}

// serviceSummary counts the real servers of one service.
type serviceSummary struct {
	service netstate.ServiceKey
	// servers counts all real servers, and enabled those that are Enabled with a weight above 0.
	servers, enabled int
	// Each enabled server is counted once: as active (it gets new connections), ready (it is up but
	// gets none), unknown, down, or excluded by reason.
	active, ready, unknown, down int
	excluded                     map[string]int
	// tunnel is the first destinationState.tunnel, and activeInVain counts the active servers that have one.
	tunnel       Failure
	activeInVain int
	// suspects and overruled count the active servers with those causes.
	suspects, overruled int
	// broken is the first destinationState.broken.
	broken Failure
	// capped means that the service refuses some new connections, because the connection table is full.
	capped bool
	// downPods has the destinationState.podChecks of each server that is down.
	downPods [][]plan.Check
	report   func(health.Probe) health.Report
	// example describes the first excluded server.
	example string
	// total is the weight of the enabled servers that are not excluded; up and pending are its
	// healthy and unchecked parts.
	total, up, pending uint64
	// lost is whether the quorum is lost. quorum is in unscaled weights.
	lost, hysteresis bool
	quorum           uint64
	// sorry is the sorry server's address, and sorryInKernel whether it has a weight there.
	sorry         netip.Addr
	sorryInKernel bool
}

func newServiceSummary(in Outcome, address Address, service netstate.ServiceKey) *serviceSummary {
	policy := address.Desired.Policy(service)
	_, lost := address.QuorumLost[service]
	scale := uint64(max(1, policy.Scale))
	sorry := address.State.Destinations[address.Desired.SorryKey(service)]
	return &serviceSummary{
		service: service, excluded: map[string]int{}, report: in.report,
		lost: lost, hysteresis: policy.Hysteresis > 0, quorum: (policy.Quorum + scale - 1) / scale,
		sorry: policy.Sorry, sorryInKernel: policy.Sorry.IsValid() && sorry.Weight > 0,
	}
}

// sorryActive reports whether the sorry server has taken over new connections.
func (t *serviceSummary) sorryActive() bool { return t.lost && t.sorryInKernel }

func (t *serviceSummary) count(addr netip.Addr, found destinationState) {
	t.servers++
	t.broken = cmp.Or(t.broken, found.broken)
	if !found.enabled() {
		return
	}
	weight := uint64(found.server.Weight)
	t.enabled++
	t.tunnel = cmp.Or(t.tunnel, found.tunnel)
	if found.tunnel.isSet() && found.weight > 0 {
		t.activeInVain++
	}
	if !found.excluded().isSet() {
		t.total += weight
	}
	switch {
	case found.excluded().isSet():
		t.excluded[found.server.Reason]++
		if t.example == "" {
			t.example = fmt.Sprintf("%s: %s", addr, cmp.Or(found.server.Message, found.server.Reason))
		}
	case found.weight > 0:
		t.active++
		t.up += weight
		if found.cause == plan.Suspect {
			t.suspects++
		}
		if found.cause == plan.Overruled {
			t.overruled++
		}
	case found.health == health.Down:
		t.down++
		t.downPods = append(t.downPods, found.podChecks)
	case found.health == health.Up && found.included:
		t.ready++
		t.up += weight
	default:
		t.unknown++
		t.pending += weight
	}
}

// readiness returns the Ready condition for this service alone.
func (t *serviceSummary) readiness(spec *v1alpha1.VirtualServerSpec) readiness {
	name := describe(t.service)
	switch {
	case t.servers == 0:
		return notReady(v1alpha1.ReasonNoRealServers, name+" has no real servers: "+t.emptySources(spec))
	case t.enabled == 0:
		return notReady(v1alpha1.ReasonNoRealServers, name+" has no enabled real server with a weight above 0; check the servers' state and weight")
	case t.active+t.ready+t.unknown == 0:
		reason, message := t.outage()
		return notReady(reason, message+t.blockedSuffix(spec)+t.sorrySuffix())
	case t.suspects > 0:
		return notReady(v1alpha1.ReasonAllRealServersDown, "the probes of all real servers of "+name+
			" fail; they stay in service, because a firewall may drop only the probes (see status.realServers)")
	// A director that has just started has results for only some servers. While the others could still bring the
	// quorum, reporting its loss would be a false alarm.
	case t.lost && t.up > 0 && t.undecided():
		return readiness{metav1.ConditionUnknown, v1alpha1.ReasonPending, t.describeWeights() + "; waiting for the first health checks of other real servers"}
	case t.lost && !t.undecided():
		return notReady(v1alpha1.ReasonQuorumLost, t.describeWeights()+t.sorrySuffix())
	case t.active == 0 && t.unknown == 0:
		return readiness{metav1.ConditionUnknown, v1alpha1.ReasonPending, "the real servers of " + name + " are not programmed yet"}
	case t.active == 0:
		return readiness{metav1.ConditionUnknown, v1alpha1.ReasonPending, "waiting for the first health check results of " + name}
	default:
		return readiness{status: metav1.ConditionTrue, reason: v1alpha1.ReasonReady}
	}
}

func notReady(reason, message string) readiness {
	return readiness{metav1.ConditionFalse, reason, message}
}

// describeWeights compares the healthy weight with the quorum.
func (t *serviceSummary) describeWeights() string {
	text := fmt.Sprintf("%s has a healthy weight of %d out of %d, and its quorum is %d", describe(t.service), t.up, t.total, t.quorum)
	if t.hysteresis && t.up >= t.quorum {
		text += ", but the hysteresis requires more after a loss"
	}
	if excluded := t.enabled - t.active - t.ready - t.unknown - t.down; excluded > 0 {
		text += fmt.Sprintf("; %d real servers are excluded, for example %s", excluded, t.example)
	}
	return text
}

// undecided reports whether the quorum is lost only because check results are pending, as after a
// start, and the sorry server is not in use.
func (t *serviceSummary) undecided() bool {
	return t.pending > 0 && t.up+t.pending >= t.quorum && !t.sorryInKernel
}

// outage explains why no enabled server is usable.
func (t *serviceSummary) outage() (reason, message string) {
	name := describe(t.service)
	reasons := slices.Sorted(maps.Keys(t.excluded))
	switch {
	case len(reasons) == 0:
		return v1alpha1.ReasonAllRealServersDown, "all real servers of " + name + " are down (see status.realServers)"
	case len(reasons) == 1 && t.down == 0:
		return reasons[0], fmt.Sprintf("all real servers of %s are excluded, for example %s", name, t.example)
	}
	var counts []string
	if t.down > 0 {
		counts = append(counts, fmt.Sprintf("%d down", t.down))
	}
	for _, reason := range reasons {
		counts = append(counts, fmt.Sprintf("%d %s", t.excluded[reason], reason))
	}
	return v1alpha1.ReasonAllRealServersDown,
		fmt.Sprintf("all real servers of %s are down or excluded (%s), for example %s", name, strings.Join(counts, ", "), t.example)
}

// sorrySuffix describes the sorry server's state, as the end of a message.
func (t *serviceSummary) sorrySuffix() string {
	switch {
	case t.sorryActive():
		return fmt.Sprintf("; new connections go to the sorry server %s", t.sorry)
	case t.lost && t.sorry.IsValid():
		return fmt.Sprintf("; the sorry server %s is not programmed yet", t.sorry)
	default:
		return ""
	}
}

// emptySources explains why there are no real servers.
func (t *serviceSummary) emptySources(spec *v1alpha1.VirtualServerSpec) string {
	family := "IPv6"
	if t.service.Key.Addr.Is4() {
		family = "IPv4"
	}
	var empty []string
	if spec.PodSelector != nil {
		empty = append(empty, fmt.Sprintf("podSelector matches no pod with an %s address", family))
	}
	if spec.ServiceName != "" {
		empty = append(empty, fmt.Sprintf("Service %s has no endpoints with an %s address", spec.ServiceName, family))
	}
	if spec.NodeSelector != nil {
		empty = append(empty, fmt.Sprintf("nodeSelector matches no node with an %s InternalIP", family))
	}
	if len(empty) == 0 {
		return "spec.realServers is empty"
	}
	return strings.Join(empty, ", ")
}

// readiness returns the worst readiness among the services: a VirtualServer whose port 80 works and
// whose port 443 does not is not ready.
func (s survey) readiness(spec *v1alpha1.VirtualServerSpec) readiness {
	worst := readiness{status: metav1.ConditionTrue, reason: v1alpha1.ReasonReady}
	for _, service := range s.order {
		found := s.services[service].readiness(spec)
		if found.status == metav1.ConditionFalse {
			return found
		}
		if found.status == metav1.ConditionUnknown && worst.status == metav1.ConditionTrue {
			worst = found
		}
	}
	return worst
}
