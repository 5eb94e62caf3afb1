package v1alpha1

// Capability names a behavior of a director or an agent. Each lists its capabilities in its status,
// because version 0.9.0 reads them during a rolling update, and disables what is missing.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=63
type Capability string

// CapabilityServiceDNAT means that a Service's pods on the directors' network are reached through
// their node if they use the host network or a different target port.
const CapabilityServiceDNAT Capability = "ServiceDNAT"

// CapabilityPortRanges means that ports with an endPort are forwarded as ranges.
const CapabilityPortRanges Capability = "PortRanges"

// CapabilityFailStatic means that a director's election ignores the ARP and NDP replies that the
// kernel of a stopped director sends. No kernel sends them unless all directors of the pool list it.
const CapabilityFailStatic Capability = "FailStatic"

// CapabilityDeliveryProbe means that a node's forwarding rules answer the probe with which directors
// verify that the rules exist.
const CapabilityDeliveryProbe Capability = "DeliveryProbe"

// CapabilityRoutePolicy means that a director applies withdraw, ranges and rackLabel of spec.bgp.
const CapabilityRoutePolicy Capability = "RoutePolicy"

// CapabilityControlPlane means that a director has the flag --control-plane, so it does not need the API server's VIP.
const CapabilityControlPlane Capability = "ControlPlane"

// CapabilityConnectionTransfer means that an active director sends its whole connection table to a director that requests it.
const CapabilityConnectionTransfer Capability = "ConnectionTransfer"
