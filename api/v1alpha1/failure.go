package v1alpha1

// OnFailure determines what happens to a real server that is down.
//
// +kubebuilder:validation:Enum=Remove;Quiesce
type OnFailure string

// Values of OnFailure.
const (
	OnFailureRemove  OnFailure = "Remove"
	OnFailureQuiesce OnFailure = "Quiesce"
)

// WhenAllFail determines what happens when all real servers fail their health checks.
//
// +kubebuilder:validation:Enum=Stop;Overrule
type WhenAllFail string

// Values of WhenAllFail.
const (
	WhenAllFailStop     WhenAllFail = "Stop"
	WhenAllFailOverrule WhenAllFail = "Overrule"
)
