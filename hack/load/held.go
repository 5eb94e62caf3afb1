package load

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Held is a set of open HTTP/1.1 connections.
type Held struct {
	address string
	conns   []net.Conn
	readers []*bufio.Reader
	// Servers holds the server that last answered on each connection, or "" if the last request
	// failed.
	Servers []string

	mu       sync.Mutex
	answered int
	lost     []error
}

// Hold opens number connections and sends one request on each.
func Hold(ctx context.Context, options Options, number int) (*Held, error) {
	h := &Held{address: options.Address, Servers: make([]string, number)}
	for range number {
		conn, err := options.Dial(ctx, "tcp", options.Address)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("opening a connection to hold: %w", err), h.Close())
		}
		h.conns = append(h.conns, conn)
		h.readers = append(h.readers, bufio.NewReader(conn))
	}
	if failures := h.Probe(firstResponseTimeout); len(failures) > 0 {
		return nil, errors.Join(append(failures, h.Close())...)
	}
	return h, nil
}

// firstResponseTimeout is the timeout of the requests that Hold sends.
const firstResponseTimeout = 30 * time.Second

// Probe sends one request on every connection concurrently. It returns an error for each connection
// that did not answer within the timeout.
func (h *Held) Probe(timeout time.Duration) []error {
	failed := make([]error, len(h.conns))
	var requests sync.WaitGroup
	for i := range h.conns {
		requests.Go(func() { failed[i] = h.request(i, timeout) })
	}
	requests.Wait()
	var failures []error
	for _, err := range failed {
		if err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

func (h *Held) request(i int, timeout time.Duration) error {
	h.Servers[i] = ""
	if err := h.conns[i].SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(h.conns[i], "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", h.address); err != nil {
		return err
	}
	response, err := http.ReadResponse(h.readers[i], nil)
	if err != nil {
		return err
	}
	name, err := io.ReadAll(response.Body)
	h.Servers[i] = strings.TrimSpace(string(name))
	return errors.Join(err, response.Body.Close())
}

// StartProbing sends a request on every connection at the given interval until ctx is canceled, and
// once more after that. A connection that fails or times out is not used again. The returned
// function waits for the last responses, and returns an error for each lost connection. The caller
// must not use Probe until then.
func (h *Held) StartProbing(ctx context.Context, interval, timeout time.Duration) (lost func() []error) {
	failed := make([]error, len(h.conns))
	var probing sync.WaitGroup
	for i := range h.conns {
		probing.Go(func() { failed[i] = h.probeLoop(ctx, i, interval, timeout) })
	}
	return func() []error {
		probing.Wait()
		return slices.DeleteFunc(failed, func(err error) bool { return err == nil })
	}
}

func (h *Held) probeLoop(ctx context.Context, i int, interval, timeout time.Duration) error {
	// Stagger the connections. Probed together in their original order, they would reach the same
	// servers even through a director that schedules them as new.
	turn := time.NewTimer(interval * time.Duration(i) / time.Duration(len(h.conns)))
	defer turn.Stop()
	select {
	case <-ctx.Done():
	case <-turn.C:
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if err := h.record(h.request(i, timeout)); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
	return h.record(h.request(i, timeout))
}

// record counts the result of a request of StartProbing, and returns it.
func (h *Held) record(err error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.lost = append(h.lost, err)
	} else {
		h.answered++
	}
	return err
}

// Progress returns the number of responses since StartProbing, and the errors of the lost
// connections in the order of loss. It is safe to call while probing continues.
func (h *Held) Progress() (answered int, lost []error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.answered, slices.Clone(h.lost)
}

// Close closes the connections.
func (h *Held) Close() error {
	var all error
	for _, conn := range h.conns {
		all = errors.Join(all, conn.Close())
	}
	return all
}
