package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BGPSecret is the Secret in the operator's namespace that holds the passwords of BGP peers.
const BGPSecret = "lvs-bgp"

// BGP configures how directors advertise VIPs to routers.
type BGP struct {
	// localASN is the AS number of all directors. Changing it restarts all sessions. The valid range
	// is 1 to 4294967294.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +required
	LocalASN int64 `json:"localASN,omitempty"`

	// communities are attached to every route: A:B, a large community A:B:C, no-export or
	// no-advertise.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Communities []BGPCommunity `json:"communities,omitempty"`

	// localPreference is sent to peers in the directors' own AS. Defaults to 100. The valid range is
	// 1 to 4294967295.
	// +kubebuilder:default=100
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	LocalPreference int64 `json:"localPreference,omitempty"`

	// peers are the routers. Directors connect to them, and accept neither connections nor routes.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +required
	Peers []BGPPeer `json:"peers,omitempty"`
}

// BGPCommunity is a community (RFC 1997) or a large community (RFC 8092).
//
// +kubebuilder:validation:MinLength=3
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:XValidation:rule="self in ['no-export', 'no-advertise'] || self.matches('^[0-9]{1,10}(:[0-9]{1,10}){1,2}$') && self.split(':', 3).all(n, int(n) <= (self.indexOf(':') == self.lastIndexOf(':') ? 65535 : 4294967295))",message="must be A:B with numbers up to 65535, A:B:C with numbers up to 4294967295, no-export or no-advertise"
type BGPCommunity string

// BGPPeer is a router. Changing its address, asn, port, families, sourceNetwork, hops or password
// restarts its sessions.
type BGPPeer struct {
	// name identifies the peer in statuses and metrics.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +required
	Name string `json:"name,omitempty"`

	// address is the router's address. Defaults to the default gateway on each director's primary
	// interface, preferably of IPv4.
	// +optional
	Address IPAddress `json:"address,omitempty"`

	// asn is the router's AS number. The valid range is 1 to 4294967294.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +required
	ASN int64 `json:"asn,omitempty"`

	// port is the router's TCP port. Defaults to 179.
	// +kubebuilder:default=179
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port,omitempty"`

	// nodeSelector selects the directors that connect to this peer. Defaults to all.
	// +optional
	NodeSelector *metav1.LabelSelector `json:"nodeSelector,omitempty"`

	// families are the families of the VIPs that the peer receives. Defaults to the family of its
	// address. The next hop is the director's address of that family on its primary interface.
	// +listType=set
	// +kubebuilder:validation:MaxItems=2
	// +optional
	Families []BGPFamily `json:"families,omitempty"`

	// sourceNetwork is a CIDR. Each director connects from its own address in that network. By
	// default the kernel chooses the address.
	// +kubebuilder:validation:MaxLength=49
	// +kubebuilder:validation:XValidation:rule="isCIDR(self)",message="must be a network in CIDR notation"
	// +optional
	SourceNetwork string `json:"sourceNetwork,omitempty"`

	// hops is the TTL of a session with another AS. Defaults to 1, which reaches only a router on
	// the director's own network. With bfd, a higher value selects multihop BFD and counts as 255.
	// The valid range is 1 to 255.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=255
	// +optional
	Hops int32 `json:"hops,omitempty"`

	// passwordKey is a key of the Secret lvs-bgp in the operator's namespace. Its value, of at most
	// 80 bytes, is the TCP MD5 password. Directors do not connect while the key is missing.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-._a-zA-Z0-9]+$`
	// +optional
	PasswordKey string `json:"passwordKey,omitempty"`

	// holdTime is how long the router keeps sending traffic to a dead director without BFD, in whole
	// seconds. Defaults to 9s. A change applies to the next session. The valid range is 3s to 240s.
	// +kubebuilder:default="9s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(s|m))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('3s') && duration(self) <= duration('240s')",message="must be from 3s to 240s"
	// +optional
	HoldTime metav1.Duration `json:"holdTime,omitzero"`

	// bfd enables Bidirectional Forwarding Detection, which the router must enable too. It then
	// detects a dead director after interval times multiplier.
	// +optional
	BFD *BFD `json:"bfd,omitempty"`
}

// BGPFamily is an address family.
//
// +kubebuilder:validation:Enum=IPv4;IPv6
type BGPFamily string

// Values of BGPFamily.
const (
	BGPFamilyIPv4 BGPFamily = "IPv4"
	BGPFamilyIPv6 BGPFamily = "IPv6"
)

// BFD configures Bidirectional Forwarding Detection (RFC 5880).
type BFD struct {
	// interval is the time between packets. Defaults to 300ms. The valid range is 50ms to 10s.
	// +kubebuilder:default="300ms"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('50ms') && duration(self) <= duration('10s')",message="must be from 50ms to 10s"
	// +optional
	Interval metav1.Duration `json:"interval,omitzero"`

	// multiplier is the number of lost packets that end the session. Defaults to 3. The valid range
	// is 2 to 50.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=2
	// +kubebuilder:validation:Maximum=50
	// +optional
	Multiplier int32 `json:"multiplier,omitempty"`
}

// BGPPeerStatus is the state of a director's session with one router.
type BGPPeerStatus struct {
	// name is the peer's name in the DirectorPool.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	Name string `json:"name,omitempty"`

	// address is the router's address, if it is known.
	// +kubebuilder:validation:MaxLength=45
	// +optional
	Address string `json:"address,omitempty"`

	// state is Established, Connecting, or Idle if the director cannot attempt to connect.
	// +kubebuilder:validation:MaxLength=32
	// +optional
	State string `json:"state,omitempty"`

	// since is when the session was established or lost, or when the director first tried to connect.
	// +optional
	Since metav1.Time `json:"since,omitzero"`

	// bfd is Up, Down, or PortTaken if another program on the node uses BFD. It is empty without BFD.
	// +kubebuilder:validation:MaxLength=32
	// +optional
	BFD string `json:"bfd,omitempty"`

	// families are the families that both sides support and for which the director has a next hop.
	// +listType=set
	// +kubebuilder:validation:MaxItems=2
	// +optional
	Families []BGPFamily `json:"families,omitempty"`

	// routes is the number of VIPs that are advertised to the router. Its policy may reject them.
	// +kubebuilder:validation:Minimum=0
	// +optional
	Routes int32 `json:"routes,omitempty"`

	// lastError is why the last session or attempt failed. It stays after the session has recovered.
	// +kubebuilder:validation:MaxLength=512
	// +optional
	LastError string `json:"lastError,omitempty"`
}

// Values of BGPPeerStatus.State.
const (
	BGPEstablished = "Established"
	BGPConnecting  = "Connecting"
	BGPIdle        = "Idle"
)

// Conditions that a Director has only if its pool uses BGP.
const (
	// ConditionRoutesAdvertised is True while at least one peer receives the director's routes.
	// Otherwise the director hands over to one that has a peer.
	ConditionRoutesAdvertised = "RoutesAdvertised"
	// ConditionTablesMatch is False if a service with the scheduler mh has had other servers or
	// weights than on the active director for 10 seconds.
	ConditionTablesMatch = "TablesMatch"
)

// Reasons that concern BGP.
const (
	// ReasonAdvertised means that routers may send the director its share of the traffic.
	ReasonAdvertised = "Advertised"
	// ReasonLastResort means that routers prefer the other directors.
	ReasonLastResort = "LastResort"
	// ReasonNoBGPSession means that no session is established, or none for a VIP's family.
	ReasonNoBGPSession = "NoBGPSession"
	// ReasonDifferentNetwork means that the director is not on the active director's L2 network.
	ReasonDifferentNetwork = "DifferentNetwork"
	// ReasonTablesMatch and ReasonTablesDiffer are the reasons of ConditionTablesMatch.
	ReasonTablesMatch  = "TablesMatch"
	ReasonTablesDiffer = "TablesDiffer"
)
