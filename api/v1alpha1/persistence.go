package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Persistence configures session affinity by client address.
type Persistence struct {
	// timeout is how long a client stays with its real server after its last connection ends, in
	// whole seconds (keepalived: persistence_timeout). Defaults to 300s. The valid range is 1s to
	// 744h.
	// +kubebuilder:default="300s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('744h') && !self.contains('.') && !self.contains('ms')",message="must be whole seconds (no fraction, no ms), from 1s to 744h"
	// +optional
	Timeout metav1.Duration `json:"timeout,omitzero"`

	// ipv4PrefixLength is the number of leading address bits that identify an IPv4 client. With 24,
	// all clients in a /24 use the same real server. Defaults to 32.
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32
	// +optional
	IPv4PrefixLength int32 `json:"ipv4PrefixLength,omitempty"`

	// ipv6PrefixLength is the number of leading address bits that identify an IPv6 client. Defaults
	// to 128.
	// +kubebuilder:default=128
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=128
	// +optional
	IPv6PrefixLength int32 `json:"ipv6PrefixLength,omitempty"`

	// scope determines which connections of a client share a real server. With Port, the default,
	// each entry of ports chooses its own. With VirtualServer, all ports of a VIP share one, as FTP
	// and SIP require. A server that fails any check is then out of service for all ports. It
	// requires the DirectorPool's guard, and changing it ends open connections.
	// +optional
	Scope PersistenceScope `json:"scope,omitempty"`
}

// PersistenceScope determines which connections of a client share a real server.
//
// +kubebuilder:validation:Enum=Port;VirtualServer
type PersistenceScope string

// Values of PersistenceScope.
const (
	PersistenceScopePort          PersistenceScope = "Port"
	PersistenceScopeVirtualServer PersistenceScope = "VirtualServer"
)
