// Package notify tells a program of the user's what happens, by HTTP. It takes the place of
// keepalived's notify scripts.
package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"
)

// Message is the body of a request, as JSON.
type Message struct {
	Time time.Time `json:"time"`
	// Pool and Director name who tells.
	Pool     string `json:"pool"`
	Director string `json:"director"`
	// Kind, Namespace and Name are those of the object that it is about.
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	// Type is Normal or Warning, Reason one word for programs and Message text for people.
	Type    string `json:"type"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

const (
	// mostWaiting bounds the messages that wait to be sent.
	mostWaiting = 256
	// tries is how often a message is sent until the server takes it, the second time after
	// firstPause, and then after twice as long each time.
	tries      = 5
	firstPause = time.Second
	// patience bounds one request.
	patience = 5 * time.Second
	// lastChance bounds how long a process that ends waits for its messages.
	lastChance = 2 * time.Second
)

// Sender sends messages in their order. Nobody waits for it: what is too much is lost, and it says
// so in the log. All methods may be called concurrently.
type Sender struct {
	log     *slog.Logger
	client  *http.Client
	waiting chan Message

	mu   sync.Mutex
	url  string
	lost int
}

// New returns a Sender that has nobody to tell yet.
func New(log *slog.Logger) *Sender {
	return &Sender{
		log: log, waiting: make(chan Message, mostWaiting),
		client: &http.Client{
			Timeout: patience,
			// Whoever is asked is who was meant.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// To says who is told from now on; empty is nobody.
func (s *Sender) To(url string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.url = url
}

func (s *Sender) to() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.url
}

// Send has a message sent. It does not block.
func (s *Sender) Send(message Message) {
	if s.to() == "" {
		return
	}
	select {
	case s.waiting <- message:
	default:
		s.mu.Lock()
		s.lost++
		s.mu.Unlock()
	}
}

// Run sends messages until ctx ends. Those that wait then have lastChance more: a director that
// stops tells so last of all.
func (s *Sender) Run(ctx context.Context) {
	sending, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastChance, end) })()
	for sending.Err() == nil && (ctx.Err() == nil || len(s.waiting) > 0) {
		select {
		case <-ctx.Done():
		case message := <-s.waiting:
			s.deliver(sending, message)
		}
	}
}

// deliver sends a message until the server takes it, or it has been tried often enough.
func (s *Sender) deliver(ctx context.Context, message Message) {
	pause := firstPause
	for try := 1; ; try++ {
		url := s.to()
		if url == "" {
			return
		}
		err := s.post(ctx, url, message)
		if err == nil || ctx.Err() != nil {
			break
		}
		if try == tries {
			s.log.Error("Giving a notification up", "url", url, "reason", message.Reason, "name", message.Name, "error", err)
			break
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			pause *= 2
		}
	}
	s.mu.Lock()
	lost := s.lost
	s.lost = 0
	s.mu.Unlock()
	if lost > 0 {
		s.log.Error("Notifications are lost: the server is too slow for them", "lost", lost)
	}
}

func (s *Sender) post(ctx context.Context, url string, message Message) error {
	body, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("writing the notification: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("making the request: %w", err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "lvs-operator")
	answer, err := s.client.Do(request)
	if err != nil {
		return err
	}
	// A connection whose answer was read serves the next message too.
	_, _ = io.CopyN(io.Discard, answer.Body, 4<<10)
	_ = answer.Body.Close()
	if answer.StatusCode < 200 || answer.StatusCode > 299 {
		return fmt.Errorf("the server answered %s", answer.Status)
	}
	return nil
}
