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

// server notes what it is told, and refuses the first requests.
type server struct {
	mu      sync.Mutex
	refuses int
	got     []string
	times   []time.Time
}

// RoundTrip implements http.RoundTripper, so that tests have the time of a synctest bubble.
func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var message Message
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
		return nil, err
	}
	answer := httptest.NewRecorder()
	s.times = append(s.times, time.Now())
	if s.refuses > 0 {
		s.refuses--
		answer.WriteHeader(http.StatusServiceUnavailable)
	} else {
		s.got = append(s.got, message.Reason)
	}
	return answer.Result(), nil
}

func TestMessagesAreSentInOrderAndAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		refuses int
		want    []string
		tries   int
	}{
		"at once":     {0, []string{"A", "B"}, 2},
		"again":       {2, []string{"A", "B"}, 4},
		"not forever": {tries, []string{"B"}, tries + 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				to := &server{refuses: tc.refuses}
				s := New(slog.New(slog.NewTextHandler(&log, nil)))
				s.client.Transport = to
				s.Send(Message{Reason: "nobody is told"})
				s.To("http://10.0.0.9/hook")
				go s.Run(t.Context())
				s.Send(Message{Reason: "A"})
				s.Send(Message{Reason: "B"})
				time.Sleep(time.Minute)
				synctest.Wait()
				to.mu.Lock()
				defer to.mu.Unlock()
				if !slices.Equal(to.got, tc.want) || len(to.times) != tc.tries {
					t.Errorf("%v arrived after %d requests, want %v after %d", to.got, len(to.times), tc.want, tc.tries)
				}
				if given := strings.Contains(log.String(), "Giving a notification up"); given != (tc.refuses == tries) {
					t.Errorf("the log says:\n%s", log.String())
				}
			})
		})
	}
}

// Nobody waits for a server that does not answer.
func TestASlowServerHoldsNobodyUp(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler))
	s.To("http://10.0.0.9/hook")
	for range 2 * maxQueued {
		s.Send(Message{})
	}
	if len(s.events.messages) != maxQueued || s.events.dropped.Load() != maxQueued {
		t.Errorf("%d messages wait and %d are lost, want %d each", len(s.events.messages), s.events.dropped.Load(), maxQueued)
	}
}

func TestLastMessagesAreSentButNotWaitedForLong(t *testing.T) {
	for refuses, want := range map[int][]string{1: {"A", "Standby"}, 100: nil} {
		synctest.Test(t, func(t *testing.T) {
			to := &server{refuses: refuses}
			s := New(slog.New(slog.DiscardHandler))
			s.client.Transport = to
			s.To("http://10.0.0.9/hook")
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
