package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

	// routes is the number of VIPs and aggregates that are advertised to the router. Its policy may reject them.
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
	// ConditionRoutePolicyEnforced exists if the pool sets withdraw, ranges or rackLabel. It is False while
	// a director of the pool has a version that ignores them.
	ConditionRoutePolicyEnforced = "RoutePolicyEnforced"
)

// Reasons that concern BGP.
const (
	// ReasonAdvertised means that routers may send the director its share of the traffic.
	ReasonAdvertised = "Advertised"
	// ReasonLastResort means that routers prefer the other directors.
	ReasonLastResort = "LastResort"
	// ReasonNoBGPSession means that no session is established, or none for a VIP's family.
	ReasonNoBGPSession = "NoBGPSession"
	// ReasonDifferentNetwork means that the director is not on the active director's L2 network, or that
	// the active director is not on a VIP's.
	ReasonDifferentNetwork = "DifferentNetwork"
	// ReasonSessionMissing means that a director of a pool with gateways lacks a session, and so hands over to one that has all.
	ReasonSessionMissing = "SessionMissing"
	// ReasonRouteDamped means that a VIP's route returns later, because it was withdrawn repeatedly.
	ReasonRouteDamped = "RouteDamped"
	// ReasonEnforced and ReasonOlderDirector are the reasons of ConditionRoutePolicyEnforced.
	ReasonEnforced      = "Enforced"
	ReasonOlderDirector = "OlderDirector"
	// ReasonTablesMatch and ReasonTablesDiffer are the reasons of ConditionTablesMatch.
	ReasonTablesMatch  = "TablesMatch"
	ReasonTablesDiffer = "TablesDiffer"
)
