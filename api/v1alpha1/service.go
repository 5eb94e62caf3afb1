package v1alpha1

import (
	"net/netip"
	"strings"
)

// LoadBalancerClass is the class of Services that are always ours.
const LoadBalancerClass = "lvs-operator.io/lvs"

// The annotations of Services of type LoadBalancer.
const (
	// AnnotationAddresses asks for addresses, with commas between them: the first of each family
	// that is to be had.
	AnnotationAddresses = "lvs-operator.io/addresses"
	// AnnotationRange asks for an address of the entry of this name in a DirectorPool.
	AnnotationRange = "lvs-operator.io/range"
	// AnnotationShare is the key by which Services of different namespaces share an address.
	AnnotationShare = "lvs-operator.io/share"
	// AnnotationForwardingMethod asks for the forwardingMethod of the Service's VirtualServers. Without it each
	// endpoint is reached in the way that works for it.
	AnnotationForwardingMethod = "lvs-operator.io/forwarding-method"
	// AnnotationAssignedAddresses is written by the manager: the addresses that directors have announced
	// for the Service. One that is restored from a backup gets them again.
	AnnotationAssignedAddresses = "lvs-operator.io/assigned-addresses"
)

// ConditionAddressReady on a Service of type LoadBalancer says whether it has an address of each of its
// families, and a director answered for it. What is in the Service's status stays there when no director
// answers for a while.
const ConditionAddressReady = "lvs-operator.io/AddressReady"

// The reasons of ConditionAddressReady, besides those that say why there is no address.
const (
	ReasonAnnounced    = "Announced"
	ReasonNotAnnounced = "NotAnnounced"
	// ReasonAddressOutsideRange: the Service has an address that no DirectorPool would give it now.
	// Directors serve it all the same.
	ReasonAddressOutsideRange = "AddressOutsideRange"
)

// ConditionServiceReady on a Service of type LoadBalancer reports whether clients of its addresses get answers.
//
// True: Ready or ChecksOverruled. Unknown: Pending. False: NoReadyEndpoints, AnswersLost, the reason why one of
// the Service's VirtualServers is not Ready, or the reason why ConditionAddressReady is False.
const ConditionServiceReady = "lvs-operator.io/Ready"

// ReasonNoReadyEndpoints means that a Service is left to the cluster's own proxy, and that one of its ports has
// no endpoint that accepts connections.
const ReasonNoReadyEndpoints = "NoReadyEndpoints"

// LabelService on a VirtualServer names the Service of its namespace that it was made for.
const LabelService = "lvs-operator.io/service"

// AddressClaimName is the name of the AddressClaim of an address: one of IPv6 is written out, with
// hyphens.
func AddressClaimName(addr netip.Addr) string {
	return strings.ReplaceAll(addr.StringExpanded(), ":", "-")
}
