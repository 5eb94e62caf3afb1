package v1alpha1

// Reasons for an IPv6 reverse path filter in a node's firewall, such as firewalld's IPv6_rpfilter. None moves a VIP.
const (
	// ReasonReversePathFiltered means that the filter drops the IPv6 traffic of a node's pods: the connections
	// of clients, or the replies of egress.
	ReasonReversePathFiltered = "ReversePathFiltered"
	// ReasonLocalClientsFiltered means that the filter drops only the replies from an IPv6 VIP to clients on a
	// director's own node. A VirtualServer with this reason is Ready.
	ReasonLocalClientsFiltered = "LocalClientsFiltered"
	// ReasonPossiblyFiltered means that it depends on the client whether the filter drops its connections to a
	// node's pods. A VirtualServer with this reason is Ready.
	ReasonPossiblyFiltered = "PossiblyFiltered"
)

// ReversePathFilter is a rule in a node's firewall that drops IPv6 connections to the node's pods.
type ReversePathFilter struct {
	// message names the filter, the interface and the remedy.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +required
	Message string `json:"message,omitempty"`

	// addresses are the affected VIPs, sorted.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=45
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// reason is ReversePathFiltered, or PossiblyFiltered if some or all clients may pass.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`
}
