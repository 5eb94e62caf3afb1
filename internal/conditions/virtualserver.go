package conditions

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Outcome is the input for a VirtualServer's status, from the reporting director.
type Outcome struct {
	// VirtualServer is the object with its current status.
	VirtualServer *v1alpha1.VirtualServer
	// Rejection is nil if the VirtualServer is accepted.
	Rejection *plan.Rejection
	// Addresses lacks the VIPs that have not been reconciled yet.
	Addresses map[netip.Addr]Address
	// Report looks up a health check. If it is nil, all results are unknown.
	Report func(health.Probe) health.Report
	Now    time.Time
	// ControlPlane is set for the API server's VirtualServer. DirectorsProblem is then why the directors cannot be
	// the only owner of its address, or empty.
	ControlPlane     bool
	DirectorsProblem string
	// UsesBGP describes the pool.
	UsesBGP bool
	// SloppyBlocked are the protocols for which netstate.State.BlocksSloppyMode is true for some VIP of the pool.
	SloppyBlocked []netstate.Protocol

	// only replaces the services of the VirtualServer, if it is set.
	only []netstate.ServiceKey
}

// Address is the reconcile result of one VIP.
type Address struct {
	// Group is the VIP's election group.
	Group int32
	// Director is the node that announces the VIP, or empty if none is known.
	Director string
	// Programmed means that the kernel has the desired state, and Failure is why it does not. If
	// neither is set, the result is pending.
	Programmed bool
	Failure    Failure
	// Unreachable is why clients would not reach the active director. Failure may name an earlier obstacle.
	Unreachable Failure
	// Refused holds the services that the kernel rejected, by unmarked key. If it is not empty,
	// Failure concerns only these services.
	Refused map[netstate.ServiceKey]Failure
	// Dropped holds the services whose clients cannot reach the active director, by unmarked key.
	Dropped map[netstate.ServiceKey]Failure
	// Filtered holds the reverse path filter of the reporting director, by unmarked key, and FilteredNodes those
	// that agents report. FilteredEgress is the director's filter if it drops the replies for its own pods.
	Filtered, FilteredNodes map[netstate.ServiceKey]telemetry.Filter
	FilteredEgress          telemetry.Filter
	// Broken holds the NAT destinations whose connections fail although their checks may pass.
	Broken map[netstate.DestinationKey]NATFailure
	// Handshakes holds a reason of v1alpha1.ConditionHandshakesComplete for each TCP port that completes none.
	Handshakes map[uint16]string
	// Note is appended to the message of the condition Programmed while that is True.
	Note string
	// Desired is the plan, State the kernel's state, and Draining the start time of each drain.
	Desired  plan.Desired
	State    netstate.State
	Draining map[netstate.DestinationKey]time.Time
	// QuorumLost is the set of services whose quorum is lost.
	QuorumLost map[netstate.ServiceKey]struct{}
	// Decisions explains the weights of the real servers.
	Decisions plan.Decisions
	// Egress concerns only the VirtualServer of the Outcome.
	Egress egress.Report
}

// VirtualServer returns the complete status. ReporterApply and
// AddressesApply split it among its field managers.
func VirtualServer(in Outcome) v1alpha1.VirtualServerStatus {
	vs := in.VirtualServer
	survey := newSurvey(in)
	servers, counts := listServers(in, survey)
	status := v1alpha1.VirtualServerStatus{
		Conditions:         conditionsOf(in, survey, counts),
		ObservedGeneration: vs.Generation,
		Addresses:          addressStatuses(in),
		RealServerCounts:   &counts,
		RealServers:        worstServers(in, servers),
		ForwardingMethods:  methodsOf(in),
	}
	status.Display = display(in, counts)
	status.Display.Health = Health(status.Conditions).Word()
	return status
}

func conditionsOf(in Outcome, survey survey, counts v1alpha1.RealServerCounts) []metav1.Condition {
	vs := in.VirtualServer
	set := &conditionSet{previous: vs.Status.Conditions, generation: vs.Generation, now: in.Now}
	accepted := set.accepted(in)
	programmed := set.programmed(in, accepted)
	ready := survey.readiness(&vs.Spec)
	if proxied(&vs.Spec) {
		ready = proxyReadiness(in)
	} else if ready.status == metav1.ConditionTrue {
		ready.message = fmt.Sprintf("%d of %d real servers are receiving new connections", counts.Ready, counts.Total)
	}
	if overruled := survey.overruled(); overruled != "" && ready.status == metav1.ConditionTrue {
		ready.reason, ready.message = v1alpha1.ReasonChecksOverruled, overruled
	}
	if dropped := cmp.Or(in.dropped(), survey.broken(), survey.capped()); dropped.isSet() && ready.status == metav1.ConditionTrue {
		ready = notReady(dropped.Reason, dropped.Message)
	}
	ready = survey.withTunnels(in.withFilters(ready), vs)
	// helm --wait must not wait for Ready if the next step is the user's.
	prepared := in.ControlPlane && set.handoverReady(in).Status == metav1.ConditionTrue
	if !prepared || accepted.Status == metav1.ConditionTrue {
		set.ready(accepted, programmed, ready)
	}
	set.egressReady(in, accepted, programmed)
	set.handshakesComplete(in)
	return set.conditions
}

// proxied reports whether the cluster's service proxy handles the connections. Directors then have
// no real servers.
func proxied(spec *v1alpha1.VirtualServerSpec) bool {
	return spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy
}

func proxyReadiness(in Outcome) readiness {
	for _, service := range servicesOf(in) {
		if in.Addresses[service.Key.Addr].Desired.Policy(service).NoEndpoints {
			return readiness{metav1.ConditionFalse, v1alpha1.ReasonNoReadyEndpoints, "the Service has no ready endpoint for " + describe(service)}
		}
	}
	return readiness{
		metav1.ConditionTrue, v1alpha1.ReasonReady,
		"connections are handled by the cluster's service proxy; servers may see a node's address instead of the client's",
	}
}

func (s *conditionSet) accepted(in Outcome) metav1.Condition {
	if in.Rejection != nil {
		return s.set(v1alpha1.ConditionAccepted, metav1.ConditionFalse, in.Rejection.Reason, in.Rejection.Message)
	}
	for _, addr := range addressesOf(in.VirtualServer) {
		if failure := in.Addresses[addr].Failure; failure.isOtherOwner() {
			return s.set(v1alpha1.ConditionAccepted, metav1.ConditionFalse, failure.Reason, failure.Message)
		}
	}
	message := "the spec is valid and allowed by the DirectorPool"
	spec := &in.VirtualServer.Spec
	for _, caveat := range []string{ignoredTargetPort(spec), LimitGap(spec, in.UsesBGP), in.failoverGap(), ignoredDenial(spec)} {
		if caveat != "" {
			message += "; " + caveat
		}
	}
	return s.set(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted, message)
}

func (s *conditionSet) programmed(in Outcome, accepted metav1.Condition) metav1.Condition {
	const kind = v1alpha1.ConditionProgrammed
	if accepted.Status != metav1.ConditionTrue {
		return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotAccepted, accepted.Message)
	}
	addresses := addressesOf(in.VirtualServer)
	for _, addr := range addresses {
		if failure := in.failure(addr); failure.isSet() {
			return s.set(kind, metav1.ConditionFalse, cmp.Or(failure.Reason, v1alpha1.ReasonKernelError),
				fmt.Sprintf("%s: %s", addr, failure.Message))
		}
	}
	for _, addr := range addresses {
		if address := in.Addresses[addr]; !address.Programmed && len(address.Refused) == 0 {
			return s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonPending, fmt.Sprintf("%s is not programmed into the kernel yet", addr))
		}
	}
	for _, addr := range addresses {
		if in.Addresses[addr].Director == "" {
			return s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonNoDirector,
				fmt.Sprintf("no director is active for %s; check the pool's directors with kubectl get directors.lvs-operator.io", addr))
		}
	}
	message := "all addresses are announced by " + joinLimited(directorsOf(in), ", ")
	if i := slices.IndexFunc(addresses, func(addr netip.Addr) bool { return in.Addresses[addr].Note != "" }); i >= 0 {
		message += "; " + in.Addresses[addresses[i]].Note
	}
	return s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonProgrammed, message)
}

// failure returns why the VirtualServer is not programmed on one of its VIPs. It ignores failures
// of other VirtualServers' services on that VIP.
func (in Outcome) failure(addr netip.Addr) Failure {
	address := in.Addresses[addr]
	if len(address.Refused) == 0 {
		return address.Failure
	}
	for _, service := range servicesOf(in) {
		if failure := address.Refused[service.Unmarked()]; failure.isSet() {
			return failure
		}
	}
	return Failure{}
}

// dropped returns why clients cannot reach one of the VirtualServer's services.
func (in Outcome) dropped() Failure {
	for _, service := range servicesOf(in) {
		if failure := in.Addresses[service.Key.Addr].Dropped[service.Unmarked()]; failure.isSet() {
			return failure
		}
	}
	return Failure{}
}

// overruled returns a message for the first service whose health checks are overruled, or "".
func (s survey) overruled() string {
	for _, service := range s.order {
		if s.services[service].overruled > 0 {
			return "all real servers of " + describe(service) + " fail their health checks but stay in service because whenAllFail is Overrule; verify the checks"
		}
	}
	return ""
}

// broken returns why the connections to a server fail although its checks may pass.
func (s survey) broken() (failure Failure) {
	for _, service := range s.order {
		failure = cmp.Or(failure, s.services[service].broken)
	}
	return failure
}

func (s *conditionSet) ready(accepted, programmed metav1.Condition, ready readiness) {
	const kind = v1alpha1.ConditionReady
	switch {
	case accepted.Status != metav1.ConditionTrue:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotAccepted, accepted.Message)
	case programmed.Reason == v1alpha1.ReasonPending:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonPending, programmed.Message)
	case programmed.Status != metav1.ConditionTrue:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotProgrammed, programmed.Message)
	default:
		s.set(kind, ready.status, ready.reason, ready.message)
	}
}

// servicesOf returns the services of the VirtualServer, sorted.
func servicesOf(in Outcome) []netstate.ServiceKey {
	if in.only != nil {
		return in.only
	}
	var services []netstate.ServiceKey
	for _, addr := range addressesOf(in.VirtualServer) {
		for key, owner := range in.Addresses[addr].Desired.Owners {
			if owner == nameOf(in.VirtualServer) {
				services = append(services, key)
			}
		}
	}
	slices.SortFunc(services, func(a, b netstate.ServiceKey) int {
		return cmp.Or(a.Key.Compare(b.Key), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol))
	})
	return services
}

func nameOf(vs *v1alpha1.VirtualServer) types.NamespacedName {
	return types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name}
}

// describe formats a service as 192.168.11.200:80/TCP.
func describe(key netstate.ServiceKey) string {
	return netip.AddrPortFrom(key.Key.Addr, key.Port).String() + "/" + key.Protocol.String()
}

// addressStatuses returns an entry for each announced VIP, sorted by address.
func addressStatuses(in Outcome) []v1alpha1.AddressStatus {
	if in.Rejection != nil {
		return nil
	}
	addresses := addressesOf(in.VirtualServer)
	slices.SortFunc(addresses, netip.Addr.Compare)
	var statuses []v1alpha1.AddressStatus
	for _, addr := range addresses {
		address := in.Addresses[addr]
		if active := activeServer(in.VirtualServer, addr, &address); address.Director != "" || active != "" {
			statuses = append(statuses, v1alpha1.AddressStatus{
				Address: addr.String(), Group: address.Group, Director: address.Director, ActiveServer: active,
			})
		}
	}
	return statuses
}

// directorsOf returns the sorted directors that announce the VirtualServer's VIPs.
func directorsOf(in Outcome) []string {
	var directors []string
	for _, status := range addressStatuses(in) {
		directors = append(directors, status.Director)
	}
	slices.Sort(directors)
	return slices.Compact(directors)
}

// display returns the texts for kubectl's columns.
func display(in Outcome, counts v1alpha1.RealServerCounts) *v1alpha1.VirtualServerDisplay {
	spec := &in.VirtualServer.Spec
	var addresses, ports []string
	for _, address := range spec.Addresses {
		addresses = append(addresses, string(address))
	}
	for _, p := range spec.Ports {
		numbers := fmt.Sprint(p.Port)
		if p.EndPort > p.Port {
			numbers += fmt.Sprint("-", p.EndPort)
		}
		ports = append(ports, numbers+"/"+string(cmp.Or(p.Protocol, v1alpha1.ProtocolTCP)))
	}
	realServers := fmt.Sprintf("%d/%d", counts.Ready, counts.Total)
	if proxied(spec) {
		realServers = "-"
	}
	return &v1alpha1.VirtualServerDisplay{
		Addresses:   joinLimited(addresses, ","),
		Ports:       joinLimited(ports, ","),
		Methods:     strings.Join(methodsOf(in), ","),
		RealServers: realServers,
		Directors:   joinLimited(directorsOf(in), ","),
	}
}

// methodsOf returns the sorted forwarding methods in use, or the one in the spec if there are no
// destinations.
func methodsOf(in Outcome) []string {
	used := map[string]struct{}{}
	for _, address := range in.Addresses {
		for key, destination := range address.Desired.State.Destinations {
			if owner, known := address.Desired.Owners[key.Service]; known && owner != nameOf(in.VirtualServer) {
				continue
			}
			if address.Desired.IsNode(key, destination) {
				used[string(v1alpha1.ForwardingMethodNode)] = struct{}{}
			} else {
				used[destination.Method.String()] = struct{}{}
			}
		}
	}
	if len(used) == 0 && in.VirtualServer.Spec.ForwardingMethod != "" {
		return []string{string(in.VirtualServer.Spec.ForwardingMethod)}
	}
	return slices.Sorted(maps.Keys(used))
}
