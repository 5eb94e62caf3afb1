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
	// within the timeout. With Optional, silence also passes, so a silent probe takes the full timeout.
	// +kubebuilder:default=Required
	// +optional
	Reply UDPReply `json:"reply,omitempty"`

	// onUnreachable determines the result of a probe with an optional reply if the host does not answer ARP or
	// NDP, or a router reports it as unreachable. With Fail, the default, the probe fails (keepalived: UDP_CHECK
	// without require_reply), and a timeout below 4s counts as 4s, because ARP and NDP take 3s to fail.
	// With Ignore, that counts as silence, so a dead host passes.
	// +optional
	OnUnreachable OnUnreachable `json:"onUnreachable,omitempty"`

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

// OnUnreachable determines whether an unreachable host fails a UDP check that requires no reply.
//
// +kubebuilder:validation:Enum=Ignore;Fail
type OnUnreachable string

// Values of OnUnreachable.
const (
	OnUnreachableIgnore OnUnreachable = "Ignore"
	OnUnreachableFail   OnUnreachable = "Fail"
)
