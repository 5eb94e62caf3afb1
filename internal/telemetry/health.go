package telemetry

import "cmp"

// HealthStatus says whether a port works for its clients.
type HealthStatus string

// The statuses.
const (
	Healthy HealthStatus = "Healthy"
	Failing HealthStatus = "Failing"
	// HealthUnknown means that results are pending, or that the only failing clients may rightly be refused.
	HealthUnknown HealthStatus = "Unknown"
)

// Health is the state of a port, or of the worst port of a VirtualServer.
type Health struct {
	Status HealthStatus `json:"status"`
	// Reason is that of the condition that decided. It is empty for a healthy port.
	Reason string `json:"reason,omitempty"`
}

// Word returns the reason, or Healthy.
func (h Health) Word() string { return cmp.Or(h.Reason, string(h.Status)) }

// String returns text such as "Healthy" or "Failing: TargetPortClosed".
func (h Health) String() string {
	if h.Reason == "" {
		return string(h.Status)
	}
	return string(h.Status) + ": " + h.Reason
}
