package v1alpha1

// FlowCache determines whether the flow cache may forward a VirtualServer's packets.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type FlowCache string

// Values of FlowCache.
const (
	FlowCacheEnabled  FlowCache = "Enabled"
	FlowCacheDisabled FlowCache = "Disabled"
)
