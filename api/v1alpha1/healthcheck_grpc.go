package v1alpha1

// GRPCCheck calls the standard gRPC health service, grpc.health.v1.Health.
type GRPCCheck struct {
	// service is the name of the service that must report SERVING. If omitted, the overall health
	// of the server is checked.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Service string `json:"service,omitempty"`
}
