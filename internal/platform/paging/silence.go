package paging

import (
	"context"
	"net/http/httptrace"
	"sync"
	"time"
)

// silence finds an outage within one call of client-go, which repeats a watch ten times after a timeout or a closed
// connection. That can take minutes, and then succeed.
type silence struct {
	mu sync.Mutex
	// unanswered counts the requests since the last response, or since the start of the call.
	unanswered int
	since      time.Time
	outage     bool
}

// observeSilence returns the context for the call.
func observeSilence(ctx context.Context) (context.Context, *silence) {
	s := &silence{since: time.Now()}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: s.request, GotFirstResponseByte: s.response}), s
}

func (s *silence) request(string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outage = s.outage || isOutage(s.unanswered, s.since)
	s.unanswered++
}

func (s *silence) response() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unanswered = 0
	s.since = time.Now()
}

func (s *silence) sawOutage() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.outage
}
