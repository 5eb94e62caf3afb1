package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RealServerNode reports which pods on a node are prepared to receive traffic. The node's agent
// creates and updates it. It has the node's name and is deleted with the node. Directors send
// traffic only to pods that it lists.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=rsn,categories=lvs
// +kubebuilder:printcolumn:name="Pods",type=integer,JSONPath=`.status.counts.pods`
// +kubebuilder:printcolumn:name="Prepared",type=integer,JSONPath=`.status.counts.prepared`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:validation:XValidation:rule="self.metadata.name == self.spec.nodeName",message="metadata.name must equal spec.nodeName"
type RealServerNode struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec identifies the node.
	// +required
	Spec RealServerNodeSpec `json:"spec,omitzero"`

	// status is the observed state of the node and its pods.
	// +optional
	Status RealServerNodeStatus `json:"status,omitzero"`
}

// RealServerNodeList is a list of RealServerNodes.
//
// +kubebuilder:object:root=true
type RealServerNodeList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []RealServerNode `json:"items"`
}

// RealServerNodeSpec identifies a node. It is immutable.
//
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec is immutable"
type RealServerNodeSpec struct {
	// nodeName is the name of the node that the agent runs on.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +required
	NodeName string `json:"nodeName,omitempty"`
}

// ConntrackDropping is the value of RealServerNodeStatus.Conntrack while the node drops new connections.
const ConntrackDropping = "Dropping"

// RealServerNodeStatus is the observed state of a node and its pods.
type RealServerNodeStatus struct {
	// conditions are Ready, ConnectionsTracked and FlowCache.
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// addresses are up to 64 addresses of the node's interfaces, with prefix lengths, such as
	// 192.168.11.31/24. VIPs, loopback addresses and link-local addresses are omitted. Directors
	// know the node by the first address on their network, so that one stays first while it exists.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// unnumberedNetworks are up to 64 networks to which the node has a link route, on an interface
	// without an address of that family. Services can get addresses from them.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +optional
	UnnumberedNetworks []string `json:"unnumberedNetworks,omitempty"`

	// pods are the pods that need or have VIPs for direct routing, sorted by UID.
	// +listType=map
	// +listMapKey=uid
	// +kubebuilder:validation:MaxItems=256
	// +optional
	Pods []PreparedPod `json:"pods,omitempty"`

	// virtualServers are the VirtualServers, as sorted NAMESPACE/NAME strings, whose connections
	// the node forwards to its pods. Directors use the forwarding method Node on this node only for
	// these.
	// +listType=set
	// +kubebuilder:validation:MaxItems=4096
	// +kubebuilder:validation:items:MaxLength=317
	// +optional
	VirtualServers []string `json:"virtualServers,omitempty"`

	// handedOnPods are the sorted UIDs of the pods to which the node forwards connections.
	// Directors ignore other pods on the node, such as those created while the agent is down.
	// +listType=set
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=128
	// +optional
	HandedOnPods []string `json:"handedOnPods,omitempty"`

	// handOnProblem explains why the node cannot forward connections to any of its pods, and how to
	// fix it. It is empty if there is no problem.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +optional
	HandOnProblem string `json:"handOnProblem,omitempty"`

	// conntrack is Dropping while the node drops new connections because its conntrack table is full.
	// Directors then ignore the timeouts of their health checks of the node's pods. Otherwise it is empty.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Conntrack string `json:"conntrack,omitempty"`

	// egress lists the VirtualServers from whose addresses pods of this node open connections, sorted by name.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1024
	// +optional
	Egress []NodeEgress `json:"egress,omitempty"`

	// reversePathFilters are the rules in the node's firewall that drop IPv6 connections to its pods.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	// +optional
	ReversePathFilters []ReversePathFilter `json:"reversePathFilters,omitempty"`

	// capabilities are the behaviors that the agent supports. Version 0.9.0 uses them only on nodes
	// that list them.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +optional
	Capabilities []Capability `json:"capabilities,omitempty"`

	// counts summarizes the pods that use direct routing.
	// +optional
	Counts *RealServerNodeCounts `json:"counts,omitempty"`
}

// PreparedPod describes a pod and the VIPs that the agent has added to it.
type PreparedPod struct {
	// uid is the pod's UID.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +required
	UID string `json:"uid,omitempty"`

	// namespace is the pod's namespace.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Namespace string `json:"namespace,omitempty"`

	// name is the pod's name.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Name string `json:"name,omitempty"`

	// sandbox is the container runtime's ID of the prepared pod sandbox. A recreated sandbox must
	// be prepared again.
	// +kubebuilder:validation:MaxLength=128
	// +optional
	Sandbox string `json:"sandbox,omitempty"`

	// podAddresses are the IP addresses of the prepared sandbox. Directors send traffic only to
	// these addresses of the pod.
	// +listType=set
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:items:MaxLength=45
	// +optional
	PodAddresses []string `json:"podAddresses,omitempty"`

	// addresses are the VIPs on the pod's loopback interface. The pod does not answer ARP for them.
	// +listType=set
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=45
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// reason is OwnNetworkStack if the pod's runtime has a separate network stack, so the pod can
	// never have a VIP. Otherwise it is empty.
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`

	// problem is a human-readable explanation of why a required VIP is missing.
	// +kubebuilder:validation:MaxLength=256
	// +optional
	Problem string `json:"problem,omitempty"`
}

// RealServerNodeCounts summarizes the pods that use direct routing.
type RealServerNodeCounts struct {
	// pods is the number of pods that need VIPs.
	// +kubebuilder:validation:Minimum=0
	// +required
	Pods int32 `json:"pods"`

	// prepared is the number of pods that have all their VIPs.
	// +kubebuilder:validation:Minimum=0
	// +required
	Prepared int32 `json:"prepared"`

	// networkNamespaces is the number of network namespaces that the agent has changed and not yet
	// restored. It includes the node's own if hostNetwork pods have VIPs. Uninstallation waits
	// until it is 0 or unset.
	// +kubebuilder:validation:Minimum=0
	// +optional
	NetworkNamespaces *int32 `json:"networkNamespaces,omitempty"`
}
