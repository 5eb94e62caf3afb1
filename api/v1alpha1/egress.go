package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationEgress on a Service makes its pods open connections from its address. The value is "true", "false",
// or a YAML or JSON object with any of the fields destinations, except and portsPerNode of an Egress.
const AnnotationEgress = "lvs-operator.io/egress"

// CapabilityEgress means that a director returns the replies to connections from a VIP.
const CapabilityEgress Capability = "Egress"

// CapabilityReservedPorts means that a director returns the replies for NodeEgress.ReservedPorts.
const CapabilityReservedPorts Capability = "ReservedPorts"

// Condition types for egress.
const (
	// ConditionEgressReady indicates whether all selected pods can connect from the VIP. It is absent without egress.
	ConditionEgressReady = "EgressReady"
	// ConditionServiceEgressReady repeats the VirtualServer's `EgressReady` on a Service.
	ConditionServiceEgressReady = "lvs-operator.io/EgressReady"
)

// Reasons that only ConditionEgressReady has.
const (
	// ReasonEgressNotAllowed means that the pool does not grant egress, or another namespace shares the address.
	//   - VirtualServer EgressReady (False)
	ReasonEgressNotAllowed = "EgressNotAllowed"
	// ReasonEgressUnsupported means that the pool, the forwarding method, a node or a pod cannot use egress.
	//   - VirtualServer EgressReady (False)
	ReasonEgressUnsupported = "EgressUnsupported"
	// ReasonNoPortRange means that more nodes have selected pods than there are ranges of source ports.
	//   - VirtualServer EgressReady (False)
	ReasonNoPortRange = "NoPortRange"
	// ReasonPortsExhausted means that a node uses 95% of its source ports for one server.
	//   - VirtualServer EgressReady (False)
	ReasonPortsExhausted = "PortsExhausted"
	// ReasonRepliesNotReturned means that a node is down, or its probes do not return through the active director.
	//   - VirtualServer EgressReady (False)
	ReasonRepliesNotReturned = "RepliesNotReturned"
	// ReasonServersSilent means that a few servers, which may be down, answer none of a node's new connections.
	//   - VirtualServer EgressReady (Unknown)
	ReasonServersSilent = "ServersSilent"
)

// Egress makes pods open their TCP and UDP connections from a VIP. Connections to pods, nodes, VIPs, the API server,
// and link-local and multicast addresses are never translated.
type Egress struct {
	// podSelector selects the pods of the namespace, whether or not they are ready. Defaults to spec.podSelector.
	// +kubebuilder:validation:XValidation:rule="(!has(self.matchLabels) || self.matchLabels.size() <= 64) && (!has(self.matchExpressions) || self.matchExpressions.size() <= 64 && self.matchExpressions.all(e, !has(e.values) || e.values.size() <= 64))",message="must have at most 64 labels, 64 expressions and 64 values per expression"
	// +kubebuilder:validation:XValidation:rule="!has(self.matchExpressions) || self.matchExpressions.all(e, e.operator in ['In', 'NotIn'] ? has(e.values) && e.values.size() > 0 : e.operator in ['Exists', 'DoesNotExist'] && (!has(e.values) || e.values.size() == 0))",message="each operator must be In or NotIn with values, or Exists or DoesNotExist without values"
	// +optional
	PodSelector *metav1.LabelSelector `json:"podSelector,omitempty"`

	// destinations are the servers that see the VIP, as single addresses, FIRST-LAST ranges or CIDRs. Defaults to all.
	// For a connection to a Service, the address of its endpoint counts.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Destinations []AddressRange `json:"destinations,omitempty"`

	// except removes addresses from destinations. They see the address that the network plugin chooses.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Except []AddressRange `json:"except,omitempty"`

	// portsPerNode is the number of source ports of each node with selected pods. It limits the node's connections
	// to one address and port. All nodes share 61440 ports, so the default of 4096 suffices for 15 nodes. A change
	// can end open connections.
	// +kubebuilder:validation:Minimum=256
	// +kubebuilder:validation:Maximum=61440
	// +optional
	PortsPerNode int32 `json:"portsPerNode,omitempty"`
}

// PoolEgress describes the cluster for VirtualServers with egress.
type PoolEgress struct {
	// podNetworks contain the addresses of all pods, such as 10.244.0.0/16. Connections to them are not translated,
	// and a pod outside them cannot use egress.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +required
	PodNetworks []AddressRange `json:"podNetworks,omitempty"`
}

// EgressStatus is the allocation of a VirtualServer's source ports.
type EgressStatus struct {
	// ranges lists the source ports of each node. A node without selected pods keeps its range until another node
	// needs it. Such ranges come first, starting with the one that has been idle longest.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=240
	// +optional
	Ranges []EgressRange `json:"ranges,omitempty"`

	// solePod is the UID of the only selected pod, while it is ready. Its UDP flows from a target port leave from the
	// matching port of the VIP.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +optional
	SolePod string `json:"solePod,omitempty"`
}

// EgressRange is the source ports of one node.
type EgressRange struct {
	// node is the name of the node.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +required
	Node string `json:"node,omitempty"`

	// ports apply to TCP and UDP in both families.
	// +required
	Ports EgressPorts `json:"ports,omitzero"`
}

// EgressPorts is an inclusive range of source ports.
type EgressPorts struct {
	// first is the lowest port.
	// +kubebuilder:validation:Minimum=4096
	// +kubebuilder:validation:Maximum=65535
	// +required
	First int32 `json:"first,omitempty"`

	// last is the highest port.
	// +kubebuilder:validation:Minimum=4096
	// +kubebuilder:validation:Maximum=65535
	// +required
	Last int32 `json:"last,omitempty"`
}

// NodeEgress is an agent's report on a VirtualServer whose egress selects pods of its node.
type NodeEgress struct {
	// virtualServer has the form NAMESPACE/NAME.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	// +required
	VirtualServer string `json:"virtualServer,omitempty"`

	// observedGeneration is the generation of the VirtualServer that the node has applied.
	// +kubebuilder:validation:Minimum=1
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// ports are the source ports of the node's new connections.
	// +optional
	Ports EgressPorts `json:"ports,omitzero"` //nolint:kubeapilinter // The zero value is invalid, so it can stand for none.

	// reservedPorts include ports, and those that older connections may use. Directors return replies only for these,
	// except where the VIP serves a port. Defaults to ports.
	// +optional
	ReservedPorts EgressPorts `json:"reservedPorts,omitzero"` //nolint:kubeapilinter // As for ports.

	// pods are the sorted UIDs of the pods whose connections the node translates.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=128
	// +optional
	Pods []string `json:"pods,omitempty"`

	// finishingPods are the sorted UIDs of the pods that are no longer selected, and still have TCP connections from the VIP.
	// The node keeps its range until those have ended.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=128
	// +optional
	FinishingPods []string `json:"finishingPods,omitempty"`

	// reason is that of the condition EgressReady. It is empty if egress works on this node.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`

	// message explains the reason. Without one, it describes the connections that do not have the VIP.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`
}
