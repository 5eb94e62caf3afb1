package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AddressClaim records which Services of type LoadBalancer hold an address. Its name is the
// address, such as 192.168.1.203; an IPv6 address is expanded and uses hyphens instead of colons.
// kubectl get shows only the first holder. The manager owns these objects. Do not edit them, or an
// address could be assigned twice. Deleting a claim without holders ends its reservation.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName=ac,categories=lvs
// +kubebuilder:printcolumn:name="Namespace",type=string,JSONPath=`.spec.holders[0].namespace`
// +kubebuilder:printcolumn:name="Service",type=string,JSONPath=`.spec.holders[0].service`
// +kubebuilder:printcolumn:name="Pool",type=string,JSONPath=`.spec.directorPoolName`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type AddressClaim struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the standard object metadata.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec records the address and its holders.
	// +required
	Spec AddressClaimSpec `json:"spec,omitzero"`
}

// AddressClaimList is a list of AddressClaims.
//
// +kubebuilder:object:root=true
type AddressClaimList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitzero"`
	Items           []AddressClaim `json:"items"`
}

// AddressClaimSpec records an address and its holders.
//
// +kubebuilder:validation:XValidation:rule="self.address == oldSelf.address",message="address is immutable"
type AddressClaimSpec struct {
	// address is the claimed IP address. It is immutable.
	// +required
	Address IPAddress `json:"address,omitempty"`

	// directorPoolName is the name of the DirectorPool that announces the address.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	DirectorPoolName string `json:"directorPoolName,omitempty"`

	// holders are the Services that hold the address. Their ports do not overlap.
	// +listType=map
	// +listMapKey=namespace
	// +listMapKey=service
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Holders []AddressHolder `json:"holders,omitempty"`

	// heldFor lists deleted Services for which the address is reserved. A reservation lasts one
	// day. If no other address is available, the same namespace can use the address immediately,
	// and other namespaces after 15 minutes.
	// +listType=map
	// +listMapKey=namespace
	// +listMapKey=service
	// +kubebuilder:validation:MaxItems=64
	// +optional
	HeldFor []FormerAddressHolder `json:"heldFor,omitempty"`
}

// AddressHolder is a Service that holds an address.
type AddressHolder struct {
	// namespace is the Service's namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	Namespace string `json:"namespace,omitempty"`

	// service is the Service's name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	Service string `json:"service,omitempty"`

	// uid is the Service's UID.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	// +required
	UID string `json:"uid,omitempty"`

	// ports are the ports that the Service holds on the address, such as 80/TCP.
	// +listType=set
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=16
	// +optional
	Ports []string `json:"ports,omitempty"`

	// share is the key that lets Services in different namespaces share the address.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Share string `json:"share,omitempty"`

	// range is the name of the DirectorPool entry that the Service requested.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Range string `json:"range,omitempty"`
}

// FormerAddressHolder is a Service for which an address is reserved.
type FormerAddressHolder struct {
	// namespace is the Service's namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	Namespace string `json:"namespace,omitempty"`

	// service is the Service's name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	Service string `json:"service,omitempty"`

	// until is the time at which the Service released the address.
	// +required
	Until metav1.Time `json:"until,omitzero"`

	// ports are the ports that the Service held on the address, such as 80/TCP. They are reserved
	// against Services in other namespaces for 15 minutes.
	// +listType=set
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=16
	// +optional
	Ports []string `json:"ports,omitempty"`
}
