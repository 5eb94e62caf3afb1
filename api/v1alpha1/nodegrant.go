package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// LabelControlPlane is the label of control plane nodes. Its value differs between distributions.
const LabelControlPlane = "node-role.kubernetes.io/control-plane"

// NodeGrant lets VirtualServers use ports of nodes. One grant must cover all ports that a VirtualServer
// forwards to or checks.
type NodeGrant struct {
	// selector selects the nodes. Defaults to all nodes.
	// +optional
	Selector metav1.LabelSelector `json:"selector,omitzero"`

	// ports are the nodes' own ports. Clients of a VIP can reach whatever listens there.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +required
	Ports []GrantedPort `json:"ports,omitempty"`

	// apiServerCheck determines whether health checks may have the type APIServer, which uses the operator's
	// credentials. Defaults to Denied. Allow it only for the operator's own namespace.
	// +optional
	APIServerCheck Permission `json:"apiServerCheck,omitempty"`
}

// GrantedPort is a port or a range of ports of nodes.
//
// +kubebuilder:validation:XValidation:rule="!has(self.endPort) || self.endPort >= self.port",message="endPort must not be less than port"
type GrantedPort struct {
	// port is the port, or the first of the range.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +required
	Port int32 `json:"port,omitempty"`

	// endPort is the last port of the range. Defaults to port.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	EndPort int32 `json:"endPort,omitempty"`

	// protocol is the transport protocol. Defaults to TCP.
	// +kubebuilder:default=TCP
	// +optional
	Protocol Protocol `json:"protocol,omitempty"`
}

// Permission allows or denies a feature.
//
// +kubebuilder:validation:Enum=Allowed;Denied
type Permission string

// Values of Permission.
const (
	PermissionAllowed Permission = "Allowed"
	PermissionDenied  Permission = "Denied"
)
