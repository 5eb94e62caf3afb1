package v1alpha1

// UDPCheck defines a datagram and the expected reply.
type UDPCheck struct {
	// payload is the data to send, in hexadecimal with optional spaces. Defaults to an empty
	// datagram.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^ *([0-9a-fA-F]{2} *)+$`
	// +optional
	Payload string `json:"payload,omitempty"`

	// reply determines whether the server must reply. With Required, the default, it must reply
	// within the timeout. With Optional, silence also passes (keepalived without require_reply), so
	// an unreachable host is not detected and a silent probe takes the full timeout.
	// +kubebuilder:default=Required
	// +optional
	Reply UDPReply `json:"reply,omitempty"`

	// replyBegins is the required prefix of a reply, in hexadecimal with optional spaces.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^ *([0-9a-fA-F]{2} *)+$`
	// +optional
	ReplyBegins string `json:"replyBegins,omitempty"`
}

// UDPReply determines whether a UDP check requires a reply.
//
// +kubebuilder:validation:Enum=Required;Optional
type UDPReply string

// Values of UDPReply.
const (
	UDPReplyRequired UDPReply = "Required"
	UDPReplyOptional UDPReply = "Optional"
)
