package v1alpha1

// BGPRange is the routing policy for some VIPs. It grants no addresses.
//
// +kubebuilder:validation:XValidation:rule="!has(self.announce) || self.announce != 'L2' || !has(self.peers) && !has(self.communities) && !has(self.localPreference) && !has(self.aggregate) && !has(self.withdraw)",message="announce L2 cannot be combined with settings for routes"
type BGPRange struct {
	// addresses are single addresses, FIRST-LAST ranges or CIDRs.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +required
	Addresses []AddressRange `json:"addresses,omitempty"`

	// announce is L2 for ARP and NDP only, BGP for routes only, or Both, the default.
	// +optional
	Announce AnnounceBy `json:"announce,omitempty"`

	// peers are the names of the peers that receive the routes. Defaults to all.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=63
	// +optional
	Peers []string `json:"peers,omitempty"`

	// communities are attached in addition to the pool's.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Communities []BGPCommunity `json:"communities,omitempty"`

	// localPreference replaces the pool's. The valid range is 1 to 4294967295.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	LocalPreference int64 `json:"localPreference,omitempty"`

	// withdraw replaces the pool's setting.
	// +optional
	Withdraw BGPWithdraw `json:"withdraw,omitempty"`

	// aggregate adds a route for each network that contains an advertised VIP. The host routes stay.
	// +optional
	Aggregate *BGPAggregate `json:"aggregate,omitempty"`
}

// BGPAggregate describes routes that cover several VIPs.
//
// +kubebuilder:validation:XValidation:rule="has(self.ipv4PrefixLength) || has(self.ipv6PrefixLength)",message="ipv4PrefixLength or ipv6PrefixLength is required"
type BGPAggregate struct {
	// ipv4PrefixLength is the length in bits, from 8 to 31. If omitted, IPv4 has no aggregate.
	// +kubebuilder:validation:Minimum=8
	// +kubebuilder:validation:Maximum=31
	// +optional
	IPv4PrefixLength int32 `json:"ipv4PrefixLength,omitempty"`

	// ipv6PrefixLength is the length in bits, from 16 to 127. If omitted, IPv6 has no aggregate.
	// +kubebuilder:validation:Minimum=16
	// +kubebuilder:validation:Maximum=127
	// +optional
	IPv6PrefixLength int32 `json:"ipv6PrefixLength,omitempty"`

	// peers are the names of the peers that receive the routes. Defaults to the range's.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=63
	// +optional
	Peers []string `json:"peers,omitempty"`

	// communities are attached in addition to the pool's. Those of the range do not apply.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Communities []BGPCommunity `json:"communities,omitempty"`

	// localPreference replaces the pool's. The valid range is 1 to 4294967295.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	LocalPreference int64 `json:"localPreference,omitempty"`
}

// AnnounceBy selects how clients find a VIP.
//
// +kubebuilder:validation:Enum=L2;BGP;Both
type AnnounceBy string

// Values of AnnounceBy.
const (
	AnnounceL2   AnnounceBy = "L2"
	AnnounceBGP  AnnounceBy = "BGP"
	AnnounceBoth AnnounceBy = "Both"
)

// BGPWithdraw determines when a VIP's route is withdrawn.
//
// +kubebuilder:validation:Enum=Never;WhenUnavailable
type BGPWithdraw string

// Values of BGPWithdraw.
const (
	WithdrawNever BGPWithdraw = "Never"
	// WithdrawWhenUnavailable applies once no port of the VIP has had a real server or a sorry server for 2 seconds.
	WithdrawWhenUnavailable BGPWithdraw = "WhenUnavailable"
)
