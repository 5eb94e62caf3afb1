package v1alpha1

// Condition types for failing handshakes.
const (
	// ConditionHandshakesComplete exists only while all handshakes on a TCP port fail. It is never True, and does not affect
	// `Ready`.
	ConditionHandshakesComplete = "HandshakesComplete"
	// ConditionServiceHandshakesComplete repeats the VirtualServer's `HandshakesComplete` on a Service.
	ConditionServiceHandshakesComplete = "lvs-operator.io/HandshakesComplete"
)

// Reasons of ConditionHandshakesComplete.
const (
	// ReasonTargetPortClosed means that the pods refuse connections, including the director's probes.
	//   - VirtualServer HandshakesComplete (False)
	ReasonTargetPortClosed = "TargetPortClosed"
	// ReasonHandshakesStopped means that one of the failing clients could connect within the last hour.
	//   - VirtualServer HandshakesComplete (False)
	ReasonHandshakesStopped = "HandshakesStopped"
	// ReasonClientsUnanswered means that the port is broken, or a policy rightly refuses all clients that have tried.
	//   - VirtualServer HandshakesComplete (Unknown)
	ReasonClientsUnanswered = "ClientsUnanswered"
)
