// Package notify posts events to a user's HTTP endpoint. It replaces keepalived's notify scripts.
package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// Message is the body of a request, as JSON.
type Message struct {
	Time time.Time `json:"time"`
	// Pool and Director identify the sender.
	Pool     string `json:"pool"`
	Director string `json:"director"`
	// Kind, Namespace and Name identify the object that the message is about.
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Type is Normal or Warning, Reason one word for programs and Message text for people.
	Type    string `json:"type"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

const (
	// maxQueued is the capacity of each queue.
	maxQueued = 256
	// A message is sent up to tries times. The pause after a failure starts at firstPause and doubles.
	tries          = 5
	firstPause     = time.Second
	requestTimeout = 5 * time.Second
	// shutdownGrace is how long Run keeps sending after its context ends.
	shutdownGrace = 2 * time.Second
)

// Sender posts messages without blocking its callers. Role changes have their own queue
// and worker, because tenants control how many events there are. Each queue keeps its
// order, and drops and logs what exceeds its capacity. All methods are safe for concurrent use.
type Sender struct {
	log           *slog.Logger
	client        *http.Client
	roles, events queue

	mu  sync.Mutex
	url string
}

type queue struct {
	messages chan Message
	dropped  atomic.Int64
}

// New returns a Sender without an endpoint.
func New(log *slog.Logger) *Sender {
	return &Sender{
		log:    log,
		roles:  queue{messages: make(chan Message, maxQueued)},
		events: queue{messages: make(chan Message, maxQueued)},
		client: &http.Client{
			Timeout: requestTimeout,
			// Messages go only to the configured URL.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// To sets the endpoint's URL. With an empty URL, messages are discarded.
func (s *Sender) To(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.url = endpoint
}

func (s *Sender) to() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.url
}

// Send queues an event.
func (s *Sender) Send(message Message) { s.enqueue(&s.events, message) }

// SendRoleChange queues a message that must not wait behind events.
func (s *Sender) SendRoleChange(message Message) { s.enqueue(&s.roles, message) }

func (s *Sender) enqueue(q *queue, message Message) {
	if s.to() == "" {
		return
	}
	select {
	case q.messages <- message:
	default:
		q.dropped.Add(1)
	}
}

// Run sends messages until ctx ends, and then flushes the queues for up to shutdownGrace:
// a stopping director reports its last role change after its context has ended.
func (s *Sender) Run(ctx context.Context) {
	sending, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(shutdownGrace, end) })()
	var workers sync.WaitGroup
	for _, q := range []*queue{&s.roles, &s.events} {
		workers.Go(func() { s.work(ctx, sending, q) })
	}
	workers.Wait()
}

func (s *Sender) work(running, sending context.Context, q *queue) {
	for sending.Err() == nil && (running.Err() == nil || len(q.messages) > 0) {
		select {
		case <-running.Done():
		case message := <-q.messages:
			s.deliver(sending, message)
			if dropped := q.dropped.Swap(0); dropped > 0 {
				s.log.Error("Notifications are lost: the server is too slow for them", "lost", dropped)
			}
		}
	}
}

// deliver sends a message until the server accepts it or no try is left.
func (s *Sender) deliver(ctx context.Context, message Message) {
	pause := firstPause
	for try := 1; ; try++ {
		endpoint := s.to()
		if endpoint == "" {
			return
		}
		err := s.post(ctx, endpoint, message)
		if err == nil || ctx.Err() != nil {
			return
		}
		if try == tries {
			s.logFailure(endpoint, message, err)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			pause *= 2
		}
	}
}

// logFailure logs only the endpoint's host: webhooks carry tokens in the user, path or query.
func (s *Sender) logFailure(endpoint string, message Message, err error) {
	host := ""
	if parsed, parseErr := url.Parse(endpoint); parseErr != nil {
		err = errors.New("the URL is invalid")
	} else {
		host = parsed.Host
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	s.log.Error("Giving a notification up", "host", host, "reason", message.Reason, "name", message.Name, "error", err)
}

func (s *Sender) post(ctx context.Context, endpoint string, message Message) error {
	body, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("writing the notification: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("making the request: %w", err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "lvs-operator")
	answer, err := s.client.Do(request)
	if err != nil {
		return err
	}
	// Reading the body lets the next message reuse the connection.
	_, _ = io.CopyN(io.Discard, answer.Body, 4<<10)
	_ = answer.Body.Close()
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		return fmt.Errorf("the server answered %s", answer.Status)
	}
	return nil
}
