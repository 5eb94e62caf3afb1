package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Drain configures connection draining.
type Drain struct {
	// timeout is how long a removed real server, terminating pod or removed endpoint keeps its
	// existing connections. It also applies to the sorry server after the quorum returns.
	// Defaults to 30s. The server is removed earlier if its last connection
	// ends. With the scheduler mh, it stays even without connections, but for at most 30s after its pod has gone.
	// A pod's terminationGracePeriodSeconds should be at least this long. A terminating pod
	// that uses the method Node, or belongs to a Service of type LoadBalancer, keeps its connections
	// until it exits. The timeout does not apply to UDP; see udpFlows. The valid range is 0s to 24h.
	// +kubebuilder:default="30s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(\.[0-9]{1,9})?(ms|s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('0s') && duration(self) <= duration('24h')",message="must be from 0s to 24h"
	// +optional
	Timeout *metav1.Duration `json:"timeout,omitempty"`

	// udpFlows determines what happens to the UDP flows of a terminating pod. With Move, they move to
	// another server immediately. With Keep, they stay until the pod exits or is no longer ready, so that a
	// call or a game can finish. Defaults to Keep with serviceName, as with kube-proxy, and to Move
	// otherwise. The flows of a removed real server or endpoint always move.
	// +optional
	UDPFlows UDPFlows `json:"udpFlows,omitempty"`
}

// UDPFlows determines what happens to the UDP flows of a terminating pod.
//
// +kubebuilder:validation:Enum=Move;Keep
type UDPFlows string

// Values of UDPFlows.
const (
	UDPFlowsMove UDPFlows = "Move"
	UDPFlowsKeep UDPFlows = "Keep"
)
