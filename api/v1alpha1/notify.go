package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Notify configures a webhook.
type Notify struct {
	// url receives a POST request with a JSON body for each event of a VirtualServer or Director,
	// and for each role change. Example: http://10.0.0.9:8080/lvs. Delivery is asynchronous, with 5
	// attempts of up to 5s each. Messages are dropped when more than 256 are queued.
	// +kubebuilder:validation:MinLength=8
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule="isURL(self) && url(self).getScheme() in ['http', 'https'] && url(self).getHost() != ''",message="must be a URL that begins with http:// or https://"
	// +required
	URL string `json:"url,omitempty"`

	// activeServers set to Enabled adds a message with the reason ActiveServerChanged when a floating address
	// moves to another server. The previous server may still be running. Defaults to Disabled.
	// +optional
	ActiveServers NotifyMode `json:"activeServers,omitempty"`

	// stateInterval is the time between each director's messages with the reason CurrentState, from which a
	// receiver can recover what it has missed. By default there are none. The valid range is 5s to 1h.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9]{1,9}(s|m|h))+$`
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('5s') && duration(self) <= duration('1h')",message="must be from 5s to 1h"
	// +optional
	StateInterval metav1.Duration `json:"stateInterval,omitzero"`
}

// NotifyMode enables or disables a kind of message.
//
// +kubebuilder:validation:Enum=Enabled;Disabled
type NotifyMode string

// Values of NotifyMode.
const (
	NotifyEnabled  NotifyMode = "Enabled"
	NotifyDisabled NotifyMode = "Disabled"
)
