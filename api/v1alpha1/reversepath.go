package v1alpha1

// Reasons for an IPv6 reverse path filter in a node's firewall, such as firewalld's IPv6_rpfilter. Neither moves a VIP.
const (
	// ReasonReversePathFiltered means that the filter drops the IPv6 traffic of a node's pods: the connections
	// of clients, or the replies of egress.
	ReasonReversePathFiltered = "ReversePathFiltered"
	// ReasonLocalClientsFiltered means that the filter drops only the replies from an IPv6 VIP to clients on a
	// director's own node. A VirtualServer with this reason is Ready.
	ReasonLocalClientsFiltered = "LocalClientsFiltered"
)
