package v1alpha1

// Capability names a behavior that directors and agents can use only together. Each of them
// lists its capabilities in its status, so that old and new versions agree during an upgrade.
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=63
type Capability string

// CapabilityServiceDNAT means that pods of a Service that are on the directors' network are reached
// through their node if they use the host network or another target port.
const CapabilityServiceDNAT Capability = "ServiceDNAT"
