package v1alpha1

// DNSCheck sends a DNS query over UDP. It passes if the response code is NOERROR, whether or not
// the record exists.
type DNSCheck struct {
	// name is the domain name to query. Defaults to the root zone.
	// +kubebuilder:default=.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^(\.|[-_*0-9A-Za-z]{1,63}(\.[-_*0-9A-Za-z]{1,63})*\.?)$`
	// +optional
	Name string `json:"name,omitempty"`

	// type is the record type to query. Defaults to SOA.
	// +kubebuilder:default=SOA
	// +optional
	Type DNSType `json:"type,omitempty"`
}

// DNSType is a DNS record type.
//
// +kubebuilder:validation:Enum=A;AAAA;CNAME;DNSKEY;MX;NS;PTR;RRSIG;SOA;SRV;TXT
type DNSType string
