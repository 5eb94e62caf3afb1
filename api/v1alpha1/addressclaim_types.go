package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AddressClaim says which Services of type LoadBalancer have an address. It is named by the address:
// 192.168.1.203, or an IPv6 one written out with hyphens. kubectl get shows the first of several
// Services. The manager makes and writes it. Do not edit it: an address could be assigned twice.
// Deleting a claim without holders ends its reservation.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName=ac
// +kubebuilder:printcolumn:name="Namespace",type=string,JSONPath=`.spec.holders[0].namespace`
// +kubebuilder:printcolumn:name="Service",type=string,JSONPath=`.spec.holders[0].service`
// +kubebuilder:printcolumn:name="Pool",type=string,JSONPath=`.spec.directorPoolName`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type AddressClaim struct {
	metav1.TypeMeta `json:",inline"`
	// metadata is the object's name, labels and annotations.
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec says who has the address.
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

// AddressClaimSpec says who has an address.
//
// +kubebuilder:validation:XValidation:rule="self.address == oldSelf.address",message="address cannot be changed"
type AddressClaimSpec struct {
	// address is the address.
	// +required
	Address IPAddress `json:"address,omitempty"`

	// directorPoolName is the DirectorPool whose directors announce it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +required
	DirectorPoolName string `json:"directorPoolName,omitempty"`

	// holders are the Services that have the address. Of several each has ports of its own.
	// +listType=map
	// +listMapKey=namespace
	// +listMapKey=service
	// +kubebuilder:validation:MaxItems=64
	// +optional
	Holders []AddressHolder `json:"holders,omitempty"`

	// heldFor are deleted Services that had the address. It is reserved for them for a day. When no
	// other address is left, their own namespace may use it at once, and other namespaces after 15 minutes.
	// +listType=map
	// +listMapKey=namespace
	// +listMapKey=service
	// +kubebuilder:validation:MaxItems=64
	// +optional
	HeldFor []FormerAddressHolder `json:"heldFor,omitempty"`
}

// AddressHolder is a Service that has an address.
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

	// ports are those that the Service has on the address, such as 80/TCP. At most 1024.
	// +listType=set
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=16
	// +optional
	Ports []string `json:"ports,omitempty"`

	// share is the key by which Services of different namespaces share the address.
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Share string `json:"share,omitempty"`

	// range is the name of the DirectorPool's entry that the Service asked for.
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Range string `json:"range,omitempty"`
}

// FormerAddressHolder is a Service that had an address.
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

	// until is when it gave the address up.
	// +required
	Until metav1.Time `json:"until,omitzero"`

	// ports are the ports that the Service had on the address, such as 80/TCP. Services of other
	// namespaces that share the address cannot take them for 15 minutes.
	// +listType=set
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=16
	// +optional
	Ports []string `json:"ports,omitempty"`
}
