package v1alpha1

// ConditionHandshakesComplete is present on a Ready VirtualServer while clients keep connecting to one of
// its TCP ports and no handshake completes. It is never True, and does not affect ConditionReady.
// ConditionServiceHandshakesComplete repeats it on a Service.
const (
	ConditionHandshakesComplete        = "HandshakesComplete"
	ConditionServiceHandshakesComplete = "lvs-operator.io/HandshakesComplete"
)

// Reasons of ConditionHandshakesComplete.
const (
	// ReasonTargetPortClosed means that the pods also reset the director's probes.
	ReasonTargetPortClosed = "TargetPortClosed"
	// ReasonHandshakesStopped means that one of the failing clients could connect before.
	ReasonHandshakesStopped = "HandshakesStopped"
	// ReasonClientsUnanswered has the status Unknown. The port may be broken, or a policy may rightly
	// refuse all clients that have tried.
	ReasonClientsUnanswered = "ClientsUnanswered"
)
