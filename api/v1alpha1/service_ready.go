package v1alpha1

// ConditionServiceReady on a Service of type LoadBalancer reports whether clients of its addresses get answers.
//
// True: Ready or ChecksOverruled. Unknown: Pending. False: NoReadyEndpoints, AnswersLost, the reason why one of
// the Service's VirtualServers is not Ready, or the reason why ConditionAddressReady is False.
const ConditionServiceReady = "lvs-operator.io/Ready"

// ReasonNoReadyEndpoints means that a Service is left to the cluster's own proxy, and that one of its ports has
// no endpoint that accepts connections.
const ReasonNoReadyEndpoints = "NoReadyEndpoints"
