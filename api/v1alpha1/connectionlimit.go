package v1alpha1

// ConnectionLimit limits new connections, so that a flood cannot exhaust a director's memory.
type ConnectionLimit struct {
	// perSecond is the number of new connections per second that a director accepts on each address, for all ports
	// together. It allows a burst of the same number. The director drops and counts further attempts, also those of
	// legitimate clients. A UDP flow is new if this director has seen none of its packets for 5 minutes.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	// +required
	PerSecond int32 `json:"perSecond"`

	// perClientPerSecond is the number of new connections per second that a director accepts from one client on each
	// address, with a burst of the same number. A client is an IPv4 address or an IPv6 /64. Its further attempts are
	// dropped, and do not count toward perSecond. If omitted, only perSecond applies.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	PerClientPerSecond int32 `json:"perClientPerSecond,omitempty"`
}
