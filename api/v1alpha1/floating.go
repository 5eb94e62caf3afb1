package v1alpha1

// Floating sends all new connections to one real server.
type Floating struct {
	// failback determines what happens when a server with a higher weight becomes healthy. With Enabled,
	// the default, new connections move to it. With Disabled, they stay on the current server until that fails.
	// +optional
	Failback Failback `json:"failback,omitempty"`
}

// Failback enables or disables the return to a preferred real server.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type Failback string

// Values of Failback.
const (
	FailbackEnabled  Failback = "Enabled"
	FailbackDisabled Failback = "Disabled"
)
