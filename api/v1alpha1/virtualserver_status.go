package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// VirtualServerStatus is the state of a VirtualServer as observed by the directors.
type VirtualServerStatus struct {
	// conditions are Accepted, Programmed and Ready. The API server's VirtualServer also has HandoverReady, and
	// omits Ready while it only waits for another host to release the address. spec.egress adds EgressReady.
	// HandshakesComplete is present only while a TCP port completes no handshake.
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// observedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// addresses lists the active director of each VIP. Each group's active director writes the
	// entries of its group.
	// +listType=map
	// +listMapKey=address
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Addresses []AddressStatus `json:"addresses,omitempty"`

	// realServerCounts summarizes the real servers.
	// +optional
	RealServerCounts *RealServerCounts `json:"realServerCounts,omitempty"`

	// realServers lists the state of up to 64 real servers, least healthy first.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	RealServers []RealServerStatus `json:"realServers,omitempty"`

	// forwardingMethods lists the methods in use. Without real servers, it has only spec.forwardingMethod, if that is set.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=16
	// +optional
	ForwardingMethods []string `json:"forwardingMethods,omitempty"`

	// egress is set while spec.egress is granted. The active director of the first address writes it.
	// +optional
	Egress *EgressStatus `json:"egress,omitempty"`

	// display holds preformatted values for the columns of kubectl get.
	// +optional
	Display *VirtualServerDisplay `json:"display,omitempty"`
}

// AddressStatus identifies the active director of a VIP.
type AddressStatus struct {
	// address is the VIP.
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=45
	// +required
	Address string `json:"address,omitempty"`

	// group is the number of the VIP's group. All VIPs in a group have the same active director.
	// +kubebuilder:validation:Minimum=0
	// +required
	Group int32 `json:"group"`

	// director is the name of the node that announces the VIP.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Director string `json:"director,omitempty"`

	// activeServer is the real server that a floating address chose last. Without failback, directors return
	// to it after they have all rebooted.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=45
	// +optional
	ActiveServer string `json:"activeServer,omitempty"`
}

// RealServerCounts summarizes the real servers of a VirtualServer. A dual-stack pod counts once.
type RealServerCounts struct {
	// total is the number of real servers in any state, excluding terminating pods and endpoints,
	// and servers that were removed from the spec.
	// +kubebuilder:validation:Minimum=0
	// +required
	Total int32 `json:"total"`

	// ready is the number of real servers that receive new connections.
	// +kubebuilder:validation:Minimum=0
	// +required
	Ready int32 `json:"ready"`

	// draining is the number of real servers that only keep their existing connections.
	// +kubebuilder:validation:Minimum=0
	// +required
	Draining int32 `json:"draining"`

	// readyWeight is the total weight of the ready real servers.
	// +kubebuilder:validation:Minimum=0
	// +required
	ReadyWeight int32 `json:"readyWeight"`
}

// RealServerCause is a cause of a real server's state that programs act on.
// +kubebuilder:validation:Enum=Ejected
type RealServerCause string

// CauseEjected means that passive failure detection has taken a real server out of service.
const CauseEjected RealServerCause = "Ejected"

// RealServerStatus is the observed state of a real server.
type RealServerStatus struct {
	// address is the real server's IP address.
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=45
	// +required
	Address string `json:"address,omitempty"`

	// port is the real server's port. 0 means the same ports that clients connect to.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +optional
	Port int32 `json:"port"`

	// weight is the real server's weight when it is up.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=65535
	// +required
	Weight int32 `json:"weight"`

	// state is the state observed by the active director. Up: the server receives new connections.
	// Down: it fails a health check, is an unready pod, or is excluded. Unknown: it has no check
	// result yet, or its pod is not prepared yet. Draining: it only keeps its existing connections.
	// Disabled: it was disabled, or its pod is terminating and has no connections left.
	// +required
	State ObservedState `json:"state,omitempty"`

	// reason is a human-readable explanation of the state. For an excluded server, it starts with a
	// reason such as NotPrepared, NotAdjacent or ServicePortMismatch.
	// +kubebuilder:validation:MaxLength=256
	// +optional
	Reason string `json:"reason,omitempty"`

	// cause is Ejected if the server is Down because its new connections failed. It is omitted otherwise.
	// +optional
	Cause RealServerCause `json:"cause,omitempty"`

	// since is the time at which the reporting director first observed this state.
	// +optional
	Since metav1.Time `json:"since,omitzero"`

	// pod is the name of the real server's pod in the VirtualServer's namespace, if it is a pod. A
	// selected node appears as node/NAME.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Pod string `json:"pod,omitempty"`
}

// ObservedState is the state of a real server as observed by a director.
//
// +kubebuilder:validation:Enum=Up;Down;Unknown;Draining;Disabled
type ObservedState string

// Values of ObservedState.
const (
	ObservedUp       ObservedState = "Up"
	ObservedDown     ObservedState = "Down"
	ObservedUnknown  ObservedState = "Unknown"
	ObservedDraining ObservedState = "Draining"
	ObservedDisabled ObservedState = "Disabled"
)

// VirtualServerDisplay holds preformatted values for the columns of kubectl get.
type VirtualServerDisplay struct {
	// addresses lists all VIPs, such as "192.168.11.200,fd00:11::200".
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Addresses string `json:"addresses,omitempty"`

	// ports lists the ports and protocols, such as "80/TCP,53/UDP".
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Ports string `json:"ports,omitempty"`

	// methods lists the forwarding methods in use, such as "DR,Node".
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Methods string `json:"methods,omitempty"`

	// realServers is the number of ready real servers out of the total, such as "2/2". It is "-"
	// with the forwarding method ClusterProxy.
	// +kubebuilder:validation:MaxLength=32
	// +optional
	RealServers string `json:"realServers,omitempty"`

	// directors lists the nodes that announce the VIPs.
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Directors string `json:"directors,omitempty"`

	// health is Healthy, or the reason why a port fails or may fail. Unlike Ready, it includes HandshakesComplete.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Health string `json:"health,omitempty"`
}
