package v1alpha1

// Reasons for an IPv6 reverse path filter in a node's firewall, such as firewalld's IPv6_rpfilter. None moves a VIP.
const (
	// ReasonReversePathFiltered means that a reverse path filter drops IPv6 traffic of a node's pods. That is the connections of
	// clients, or the replies of egress.
	//   - VirtualServer Ready (False)
	//   - VirtualServer EgressReady (False)
	//   - RealServerNode ConnectionsTracked (False)
	ReasonReversePathFiltered = "ReversePathFiltered"
	// ReasonLocalClientsFiltered means that a reverse path filter drops only the IPv6 replies to clients on the director's own
	// node.
	//   - VirtualServer Ready (True)
	ReasonLocalClientsFiltered = "LocalClientsFiltered"
	// ReasonPossiblyFiltered means that a reverse path filter may drop the IPv6 connections of some clients.
	//   - VirtualServer Ready (True)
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
