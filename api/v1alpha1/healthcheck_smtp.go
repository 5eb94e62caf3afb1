package v1alpha1

// SMTPCheck waits for a mail server's greeting and sends EHLO.
type SMTPCheck struct {
	// helloName is the name sent in the EHLO command (keepalived: helo_name). Defaults to
	// lvs-operator.
	// +kubebuilder:default=lvs-operator
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-.:0-9A-Za-z\[\]]+$`
	// +optional
	HelloName string `json:"helloName,omitempty"`
}
