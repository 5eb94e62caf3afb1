package robustness

import (
	"time"
)

// History is what happened in a run.
type History struct {
	// The schedule runs from Start to Length, on the clock of all other times.
	Start, Length time.Duration
	Records       []Record
	Site          Site
	// Racks is true for the site with two racks.
	Racks bool
	// Requests come from permitted clients, and Forbidden from outside sourceRanges. Controls go to a
	// server that no director and no event touches.
	Requests, Forbidden, Controls []Request
	Connections                   []Connection
	Conditions                    []Condition
	// Only CheckRoles reads these. They are in order of time.
	Observations []Observation
	Transitions  []Transition
}

// Services returns the services of the site.
func (h History) Services() []Service {
	if h.Racks {
		return []Service{Racks}
	}
	return Services
}

// Record holds the actual times of an event.
type Record struct {
	Event
	// The fault took effect between Began and Applied, and ended at Undone. The
	// programs that it stopped were ready again at Recovered.
	Began, Applied, Undone, Recovered time.Duration
}

// Request is one new TCP connection or UDP flow.
type Request struct {
	Service Service
	// Flow names the protocol and the VIP.
	Flow        string
	Start, Took time.Duration
	// Server is empty if none answered. Err then holds the reason.
	Server, Err string
}

// lateAfter is less than TCP's first retransmission timeout, so one lost packet makes a request late.
const lateAfter = 900 * time.Millisecond

func (r Request) lost() bool { return r.Server == "" || r.Took > lateAfter }

// HeldTimeout is how long a Connection waits for a response.
const HeldTimeout = 50 * time.Second

// Connection is a long TCP connection that carries a request every second.
type Connection struct {
	Service              Service
	Flow, Server         string
	Opened, LastResponse time.Duration
	// Err is empty unless the connection was lost at Ended.
	Ended time.Duration
	Err   string
}

// Condition is one reading of a VirtualServer's condition Ready.
type Condition struct {
	Service Service
	At      time.Duration
	Ready   bool
}
