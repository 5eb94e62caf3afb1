// Package notify posts events to a user's HTTP endpoint. It replaces keepalived's notify scripts.
// Start with Sender.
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
	"net/netip"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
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
	// Type is Normal or Warning. Reason is machine-readable, and Message is for humans.
	Type    string `json:"type"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// Addresses are the VIPs of the VirtualServer, or of the group whose role has changed.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// ActiveServers are the servers of floating addresses.
	ActiveServers []ActiveServer `json:"activeServers,omitempty"`

	// ListAddresses, if set, provides Addresses before the first attempt, so that a takeover need not wait for the list.
	ListAddresses func() []netip.Addr `json:"-"`
}

// ActiveServer is the server that gets the new connections of a floating address.
type ActiveServer struct {
	// Namespace and Name identify the VirtualServer.
	Namespace string     `json:"namespace"`
	Name      string     `json:"name"`
	Address   netip.Addr `json:"address"`
	// Server is omitted if no server is up.
	Server netip.Addr `json:"server,omitzero"`
	// Previous is set only in the message about a change.
	Previous netip.Addr `json:"previous,omitzero"`
}

const (
	// maxQueued is the capacity of each queue.
	maxQueued = 256
	// The delay between attempts starts at initialBackoff and doubles.
	maxAttempts    = 5
	initialBackoff = time.Second
	requestTimeout = 5 * time.Second
	// shutdownGrace is how long Run keeps sending after its context ends.
	shutdownGrace = 2 * time.Second
)

// Sender posts messages without blocking its callers. Role changes and moves each have their own queue
// and worker, because tenants control how many events there are. Each queue keeps its
// order, and drops and logs what exceeds its capacity. All methods are safe for concurrent use.
type Sender struct {
	log                  *slog.Logger
	client               *http.Client
	roles, moves, events queue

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
		moves:  queue{messages: make(chan Message, maxQueued)},
		events: queue{messages: make(chan Message, maxQueued)},
		client: &http.Client{
			Transport: lazyTransport{},
			Timeout:   requestTimeout,
			// Messages go only to the configured URL.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// SetURL sets the endpoint. With an empty URL, messages are discarded.
func (s *Sender) SetURL(endpoint string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.url = endpoint
}

func (s *Sender) endpoint() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.url
}

// Send queues an event.
func (s *Sender) Send(message Message) { s.enqueue(&s.events, message) }

// SendRoleChange queues a message that must not wait behind events.
func (s *Sender) SendRoleChange(message Message) { s.enqueue(&s.roles, message) }

// SendMove queues a message about a new active server, which must not delay role changes.
func (s *Sender) SendMove(message Message) { s.enqueue(&s.moves, message) }

// SendOnce makes one attempt, and waits for it. It is for a message that the next one replaces.
func (s *Sender) SendOnce(ctx context.Context, message Message) {
	endpoint := s.endpoint()
	if endpoint == "" {
		return
	}
	if err := s.post(ctx, endpoint, message); err != nil && ctx.Err() == nil {
		s.logFailure(endpoint, message, err)
	}
}

func (s *Sender) enqueue(q *queue, message Message) {
	if s.endpoint() == "" {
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
	for _, q := range []*queue{&s.roles, &s.moves, &s.events} {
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
				s.log.Error("Dropped notifications because the endpoint is too slow", "lost", dropped)
			}
		}
	}
}

// deliver sends a message until the endpoint accepts it or the attempts are exhausted.
func (s *Sender) deliver(ctx context.Context, message Message) {
	if message.ListAddresses != nil {
		message.Addresses = message.ListAddresses()
	}
	var endpoint string
	var failure error
	retries := wait.Backoff{Duration: initialBackoff, Factor: 2, Steps: maxAttempts}
	err := wait.ExponentialBackoffWithContext(ctx, retries, func(ctx context.Context) (done bool, _ error) {
		endpoint = s.endpoint()
		if endpoint == "" {
			return true, nil
		}
		failure = s.post(ctx, endpoint, message)
		return failure == nil, nil
	})
	if err != nil && ctx.Err() == nil {
		s.logFailure(endpoint, message, failure)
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
	s.log.Error("Failed to deliver a notification", "host", host, "reason", message.Reason, "name", message.Name, "error", err)
}

func (s *Sender) post(ctx context.Context, endpoint string, message Message) error {
	body, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("encoding the notification: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("creating the request: %w", err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "lvs-operator")
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	// Reading the body lets the next message reuse the connection.
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10)
	_ = response.Body.Close()
	if response.StatusCode < 200 || response.StatusCode > 299 {
		return fmt.Errorf("the endpoint returned %s", response.Status)
	}
	return nil
}
