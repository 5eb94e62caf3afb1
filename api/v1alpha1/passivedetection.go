package v1alpha1

// PassiveDetection enables or disables passive failure detection.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type PassiveDetection string

// Values of PassiveDetection.
const (
	PassiveDetectionEnabled  PassiveDetection = "Enabled"
	PassiveDetectionDisabled PassiveDetection = "Disabled"
)
