package v1alpha1

import (
	"net/netip"
	"strings"
)

// LoadBalancerClass is the Service loadBalancerClass that the manager always handles.
const LoadBalancerClass = "lvs-operator.io/lvs"

// Annotations on Services of type LoadBalancer.
const (
	// AnnotationAddresses requests addresses from a comma-separated list. The Service gets the
	// first available address of each family.
	AnnotationAddresses = "lvs-operator.io/addresses"
	// AnnotationRange requests an address from the DirectorPool entry with this name.
	AnnotationRange = "lvs-operator.io/range"
	// AnnotationShare is a key that lets Services share an address, also across namespaces.
	AnnotationShare = "lvs-operator.io/share"
	// AnnotationForwardingMethod sets the forwardingMethod of the Service's VirtualServers. By
	// default, the method is selected for each endpoint.
	AnnotationForwardingMethod = "lvs-operator.io/forwarding-method"
	// AnnotationBalancing is a YAML or JSON object with any of the fields scheduler, schedulerFlags,
	// healthChecks, passiveDetection, quorum, drain, slowStart, connectionLimit, deniedSources, flowCache, whenAllFail,
	// onFailure and onNodeFailure of a VirtualServer's spec. The manager sets them in the Service's VirtualServers.
	AnnotationBalancing = "lvs-operator.io/balancing"
	// AnnotationLastGoodBalancing is set by the manager to the last value of AnnotationBalancing that
	// it accepted. It applies while that annotation has a mistake.
	AnnotationLastGoodBalancing = "lvs-operator.io/last-good-balancing"
	// AnnotationAssignedAddresses is set by the manager to the Service's announced addresses, so
	// that a Service restored from a backup gets them again.
	AnnotationAssignedAddresses = "lvs-operator.io/assigned-addresses"
)

// ConditionAddressReady indicates whether the Service has an announced address for each of its families.
//
// An address stays in the Service's status while it is temporarily not announced.
const ConditionAddressReady = "lvs-operator.io/AddressReady"

// Reasons for ConditionAddressReady on a Service that has an address.
const (
	// ReasonAnnounced means that directors announce the addresses.
	//   - Service AddressReady (True)
	ReasonAnnounced = "Announced"
	// ReasonNotAnnounced means that an address is assigned but not announced yet.
	//   - Service AddressReady (False)
	ReasonNotAnnounced = "NotAnnounced"
	// ReasonAddressOutsideRange means that the Service keeps a working address that no range offers it anymore.
	//   - Service AddressReady (True)
	//   - Event (Service)
	ReasonAddressOutsideRange = "AddressOutsideRange"
)

// ConditionServiceReady indicates whether each port has an endpoint that receives connections. Its other reasons come from
// `AddressReady` and the VirtualServer. It keeps its last value while all directors are down.
const ConditionServiceReady = "lvs-operator.io/Ready"

// ReasonNoReadyEndpoints means that kube-proxy forwards the Service, and a port has no ready endpoint.
//   - Service Ready (False)
//   - VirtualServer Ready (False)
const ReasonNoReadyEndpoints = "NoReadyEndpoints"

// ConditionBalancingApplied indicates whether the annotation `lvs-operator.io/balancing` is in effect.
//
// It is absent without that annotation, and does not affect ConditionServiceReady.
const ConditionBalancingApplied = "lvs-operator.io/BalancingApplied"

// Reasons for ConditionBalancingApplied, in addition to ReasonPending.
const (
	// ReasonBalancingApplied means that the settings are in effect.
	//   - Service BalancingApplied (True)
	ReasonBalancingApplied = "BalancingApplied"
	// ReasonBalancingInvalid means that the annotation is refused, and the last good settings apply.
	//   - Service BalancingApplied (False)
	ReasonBalancingInvalid = "BalancingInvalid"
	// ReasonBalancingIgnored means that a setting has no effect with `mh` or `ClusterProxy`.
	//   - Service BalancingApplied (False)
	ReasonBalancingIgnored = "BalancingIgnored"
)

// AnnotationDeclaredFields is set by the manager on a generated VirtualServer. It is a comma-separated
// list of the fields that come from AnnotationBalancing. The manager reverts edits of these fields.
const AnnotationDeclaredFields = "lvs-operator.io/declared-fields"

// AnnotationTrafficPolicy on a VirtualServer is Cluster or Local. With Cluster, a pod that has a second interface in a
// network of its node sees that node's address instead of the clients that it would answer on that interface. With Local,
// it sees all clients, and must route its replies itself. The manager copies the value from a Service's
// externalTrafficPolicy. On other VirtualServers, the default is Cluster.
const AnnotationTrafficPolicy = "lvs-operator.io/external-traffic-policy"

// LabelService on a generated VirtualServer names its Service, which is in the same namespace.
const LabelService = "lvs-operator.io/service"

// AddressClaimName returns the name of the AddressClaim for addr. An IPv6 address is expanded and
// uses hyphens instead of colons.
func AddressClaimName(addr netip.Addr) string {
	return strings.ReplaceAll(addr.StringExpanded(), ":", "-")
}

// ReasonTrafficPolicyLocal means that kube-proxy forwards a Service with the policy `Local`, which works only while the active
// director's node has an endpoint.
//   - Service AddressReady (False)
const ReasonTrafficPolicyLocal = "TrafficPolicyLocal"
