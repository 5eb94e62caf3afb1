// Package plan defines what the takeover benchmark shares with its runner in the guest: the
// systems, events, load and result (plan.go), and the hosts (hosts.go).
package plan

import "time"

// System is a load balancer under test.
type System string

// The systems. KeepalivedClassic uses VRRP version 2 with one advertisement per second.
// KeepalivedTuned uses version 3 with ten per second, and is otherwise the same. KeepalivedSync adds
// the connection sync daemon to that, with the thresholds that directors use.
const (
	Ours              System = "ours"
	KeepalivedClassic System = "keepalived-classic"
	KeepalivedTuned   System = "keepalived-tuned"
	KeepalivedSync    System = "keepalived-sync"
)

// Systems returns all systems in the order in which they are measured.
func Systems() []System {
	return []System{KeepalivedClassic, KeepalivedTuned, KeepalivedSync, Ours}
}

// Event is the failure that a round injects.
type Event string

// The events.
const (
	// GracefulStop sends SIGTERM to the active director.
	GracefulStop Event = "graceful-stop"
	// ProcessKill sends SIGKILL to all processes of the active director. Its kernel keeps running.
	ProcessKill Event = "process-kill"
	// NodeCrash silences the active director's node. No other host loses its carrier.
	NodeCrash Event = "node-crash"
	// LinkDown removes the carrier from the active director's LAN interface.
	LinkDown Event = "link-down"
	// APIOutageCrash is NodeCrash after both directors have lost the API server for APIOutage.
	APIOutageCrash Event = "api-away-crash"
	// BackendRST kills a real server's process, so its host refuses connections.
	BackendRST Event = "backend-rst"
	// BackendBlackhole silences a real server's host.
	BackendBlackhole Event = "backend-blackhole"
	// SteadyLoad injects nothing, so any takeover is spurious. It runs only on request, once, for Ours.
	SteadyLoad Event = "steady-load"
)

// Events returns the default events.
func Events() []Event {
	return []Event{GracefulStop, ProcessKill, NodeCrash, LinkDown, APIOutageCrash, BackendRST, BackendBlackhole}
}

// Backend reports whether the event affects a real server.
func (e Event) Backend() bool { return e == BackendRST || e == BackendBlackhole }

const (
	// Rate is the number of new connections per second.
	Rate = 50
	// OpenConnections is the number of connections that stay open across the event.
	OpenConnections = 20
	// ConnectionAge is their minimum age at the event. It exceeds the 3 s for which the kernel
	// batches connections before it synchronizes them.
	ConnectionAge = 4 * time.Second
	// OpenTimeout is the timeout of a request on an open connection.
	OpenTimeout = 10 * time.Second
	// LeadTime is how long before the event requests start to count.
	LeadTime = 2 * time.Second
	// RecoveryWindow is how long all requests must succeed before the event counts as over.
	RecoveryWindow = 2 * time.Second
	// APIOutage is how long the API server is unreachable before the crash of APIOutageCrash.
	APIOutage = 10 * time.Second
)

// MaxDuration is how long after the event requests count if the client does not recover. It is
// longer than the slowest system needs with the classic health check: a 6 s interval, a 10 s
// timeout, and two attempts 3 s apart.
func (e Event) MaxDuration() time.Duration {
	switch e {
	case BackendRST:
		return 15 * time.Second
	case BackendBlackhole:
		return 35 * time.Second
	case SteadyLoad:
		return 10 * time.Minute
	default:
		return 10 * time.Second
	}
}

// Result is what the client observed during an event.
type Result struct {
	// Requests counts new connections, each with one request.
	Requests int `json:"requests"`
	Failed   int `json:"failed"`
	// CountedMs is the length of the period in which requests were counted.
	CountedMs int64 `json:"countedMs"`
	// OutageMs is the longest time from the start of a failed request to the start of the next
	// successful one, or of the last request. It is 0 if none failed.
	OutageMs int64 `json:"outageMs"`
	// FailingMs is the time from the start of the first failed request to the start of the first
	// success after the last failure. It exceeds OutageMs if only some requests fail.
	FailingMs int64 `json:"failingMs"`
	// OpenConnections were open before the event, and Survived still worked at the end.
	OpenConnections int `json:"openConnections"`
	Survived        int `json:"survived"`
	// Moves counts how often the VIP moved to another director after the event.
	Moves int `json:"moves"`
	// MovedBefore counts spurious moves before the event. If there are any, the open connections
	// may not have used the director that failed.
	MovedBefore int `json:"movedBefore,omitempty"`
	// Errors are up to five distinct errors of failed requests.
	Errors []string `json:"errors,omitempty"`
	// Active is the director that was active before the event, or empty if unknown.
	Active string `json:"active,omitempty"`
}

// Starved reports whether the client lacked the CPU time to send 90% of its requests.
func (r Result) Starved() bool {
	const milliseconds = 1000
	return int64(r.Requests)*milliseconds*10 < r.CountedMs*Rate*9
}
