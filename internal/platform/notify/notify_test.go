package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// server records messages, after failing the first requests.
type server struct {
	mu       sync.Mutex
	failures int
	got      []string
	times    []time.Time
}

// RoundTrip implements http.RoundTripper, so that the tests can use synctest's fake clock.
func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var message Message
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		return nil, err
	}
	response := httptest.NewRecorder()
	s.times = append(s.times, time.Now())
	if s.failures > 0 {
		s.failures--
		response.WriteHeader(http.StatusServiceUnavailable)
	} else {
		s.got = append(s.got, message.Reason)
	}
	return response.Result(), nil
}

func TestMessagesAreOrderedAndRetried(t *testing.T) {
	for name, tc := range map[string]struct {
		failures int
		want     []string
		requests int
	}{
		"no failure":         {0, []string{"A", "B"}, 2},
		"retries":            {2, []string{"A", "B"}, 4},
		"attempts exhausted": {maxAttempts, []string{"B"}, maxAttempts + 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				to := &server{failures: tc.failures}
				s := New(slog.New(slog.NewTextHandler(&log, nil)))
				s.client.Transport = to
				s.Send(Message{Reason: "discarded without a URL"})
				s.SetURL("http://10.0.0.9/hook")
				go s.Run(t.Context())
				s.Send(Message{Reason: "A"})
				s.Send(Message{Reason: "B"})
				time.Sleep(time.Minute)
				synctest.Wait()
				to.mu.Lock()
				defer to.mu.Unlock()
				if !slices.Equal(to.got, tc.want) || len(to.times) != tc.requests {
					t.Errorf("%v arrived after %d requests, want %v after %d", to.got, len(to.times), tc.want, tc.requests)
				}
				if logged := strings.Contains(log.String(), "Failed to deliver a notification"); logged != (tc.failures == maxAttempts) {
					t.Errorf("unexpected log:\n%s", log.String())
				}
			})
		})
	}
}

func TestSendDoesNotBlockOnFullQueue(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler))
	s.SetURL("http://10.0.0.9/hook")
	for range 2 * maxQueued {
		s.Send(Message{})
	}
	if len(s.events.messages) != maxQueued || s.events.dropped.Load() != maxQueued {
		t.Errorf("%d messages queued and %d dropped, want %d each", len(s.events.messages), s.events.dropped.Load(), maxQueued)
	}
}

func TestShutdownFlushesWithinGracePeriod(t *testing.T) {
	for failures, want := range map[int][]string{1: {"A", "Standby"}, 100: nil} {
		synctest.Test(t, func(t *testing.T) {
			to := &server{failures: failures}
			s := New(slog.New(slog.DiscardHandler))
			s.client.Transport = to
			s.SetURL("http://10.0.0.9/hook")
			s.Send(Message{Reason: "A"})
			s.Send(Message{Reason: "Standby"})
			ended, end := context.WithCancel(t.Context())
			end()
			began := time.Now()
			s.Run(ended)
			if took := time.Since(began); !slices.Equal(to.got, want) || took > shutdownGrace {
				t.Errorf("%v arrived within %s, want %v within %s", to.got, took, want, shutdownGrace)
			}
		})
	}
}
