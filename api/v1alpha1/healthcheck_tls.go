package v1alpha1

// TLSCheck configures TLS for a health check.
type TLSCheck struct {
	// serverName is sent in the SNI extension (keepalived: enable_sni), and is verified against the
	// certificate if caBundle is set. Defaults to http.host. An IP address is never sent.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[-_.0-9A-Za-z]+$`
	// +optional
	ServerName string `json:"serverName,omitempty"`

	// caBundle contains the PEM-encoded CA certificates that verify the server's certificate. If
	// omitted, the certificate is not verified, as with keepalived's SSL_GET and kubelet probes.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=32768
	// +kubebuilder:validation:XValidation:rule="self.contains('-----BEGIN CERTIFICATE-----')",message="must contain PEM-encoded certificates"
	// +optional
	CABundle string `json:"caBundle,omitempty"`
}
