//go:build rig

package lifecycle

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

const (
	// A source port in this range identifies a held connection at its server. Nothing else uses the range.
	firstHeldPort, heldPorts = 8100, 3900

	busyInterval = 2 * time.Second
	// hurriedInterval is shorter than a tick of the kernel, which deletes an entry only if no packet arrives until the next.
	hurriedInterval = time.Millisecond
	// busyTimeout outlasts the retransmissions after any outage that a connection must survive.
	busyTimeout = 15 * time.Second
)

// capture records the packets of held connections at their servers. It is safe for concurrent use.
type capture struct {
	now func() time.Duration

	mu       sync.Mutex
	nextPort int
	byPort   map[int][]arrival
}

type arrival struct {
	server string
	at     time.Duration
}

// newPort returns a source port, and forgets the packets of its previous use.
func (c *capture) newPort() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	port := firstHeldPort + c.nextPort%heldPorts
	c.nextPort++
	c.byPort[port] = []arrival{}
	return port
}

// start captures on a server until ctx ends. A raw socket also gets the segments that TCP then discards.
func (c *capture) start(ctx context.Context, server string) error {
	return network.Do(server, func() error {
		for _, family := range []string{"ip4:6", "ip6:6"} {
			socket, err := net.ListenIP(family, nil)
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { _ = socket.Close() })
			go c.read(socket, server)
		}
		return nil
	})
}

func (c *capture) read(socket *net.IPConn, server string) {
	segment := make([]byte, 128)
	for _, _, err := socket.ReadFromIP(segment); err == nil; _, _, err = socket.ReadFromIP(segment) {
		port := int(binary.BigEndian.Uint16(segment))
		c.mu.Lock()
		if arrivals, held := c.byPort[port]; held {
			c.byPort[port] = append(arrivals, arrival{server, c.now()})
		}
		c.mu.Unlock()
	}
}

func (c *capture) packets(server string, ports []int) (times []time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, port := range ports {
		for _, a := range c.byPort[port] {
			if a.server == server {
				times = append(times, a.at)
			}
		}
	}
	slices.Sort(times)
	return times
}

// target is one address of a Service or a VirtualServer.
type target struct {
	service    string
	address    netip.AddrPort
	persistent bool
}

// held is the client's side of a lifecycle.Connection.
type held struct {
	capture *capture
	target  target
	// source is set only for a persistent client.
	source net.IP
	// eventsLeft counts the events for which it stays open, including the current one.
	eventsLeft int

	socket net.Conn
	ports  []int
	// stop waits until a busy connection has stopped sending.
	stop func()
	// hurry takes the period in which a busy connection sends at hurriedInterval.
	hurry chan period

	mu       sync.Mutex
	observed lifecycle.Connection
}

// period has times of the capture's clock.
type period struct{ from, until time.Duration }

// open connects, and sends the first request.
func (h *held) open(kind lifecycle.Kind, client string) error {
	h.observed = lifecycle.Connection{Kind: kind, Client: client, Service: h.target.service, VIP: h.target.address.Addr().String()}
	h.stop = func() {}
	server, err := h.connect()
	if err != nil {
		return err
	}
	h.observed.Server = server
	h.observed.Opened = h.capture.now()
	if kind == lifecycle.Busy {
		h.keepBusy()
	}
	return nil
}

// connect closes the connection of a persistent client at once, so that only its template remains.
func (h *held) connect() (server string, err error) {
	port := h.capture.newPort()
	h.ports = append(h.ports, port)
	deadline := time.Now().Add(connectTimeout)
	dialer := net.Dialer{KeepAlive: -1, Deadline: deadline, LocalAddr: &net.TCPAddr{IP: h.source, Port: port}}
	err = network.Do(h.observed.Client, func() (err error) {
		h.socket, err = dialer.Dial("tcp", h.target.address.String())
		return err
	})
	if err != nil {
		return "", err
	}
	server, err = request(h.socket, deadline)
	if err != nil || h.target.persistent {
		_ = h.socket.Close()
	}
	return server, err
}

func (h *held) keepBusy() {
	ctx, cancel := context.WithCancel(context.Background())
	var sending sync.WaitGroup
	h.stop = func() { cancel(); sending.Wait() }
	h.hurry = make(chan period, 1)
	sending.Go(func() {
		var hurried period
		for {
			pause := busyInterval
			if now := h.capture.now(); now < hurried.until {
				pause = min(pause, max(hurriedInterval, hurried.from-now))
			}
			select {
			case <-ctx.Done():
				return
			case hurried = <-h.hurry:
			case <-time.After(pause):
			}
			if !h.use(busyTimeout) {
				return
			}
		}
	})
}

// use sends a request, and reports whether it was answered. Only one call may run at a time.
func (h *held) use(timeout time.Duration) (answered bool) {
	wasReset := h.observed.Kind == lifecycle.Idle && len(h.observed.Uses) == 0 && hasPendingReset(h.socket)
	use := lifecycle.Use{Began: h.capture.now()}
	var err error
	if h.target.persistent {
		use.Server, err = h.connect()
	} else {
		use.Server, err = request(h.socket, time.Now().Add(timeout))
	}
	use.Ended = h.capture.now()
	if err != nil {
		use.Error = cause(err).Error()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.observed.Uses = append(h.observed.Uses, use)
	h.observed.ResetWhileIdle = h.observed.ResetWhileIdle || wasReset
	return err == nil
}

// cause omits the addresses, so that equal failures have the same text.
func cause(err error) error {
	if detailed, ok := errors.AsType[*net.OpError](err); ok {
		return detailed.Err
	}
	return err
}

// hasPendingReset sends nothing.
func hasPendingReset(socket net.Conn) (reset bool) {
	raw, err := socket.(*net.TCPConn).SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		pending, _ := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR)
		reset = syscall.Errno(pending) == syscall.ECONNRESET
	})
	return reset
}

// snapshot returns the client's observations so far.
func (h *held) snapshot() lifecycle.Connection {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.observed
}

// finish uses the connection once more, closes it, and returns the observations of both sides.
func (h *held) finish() lifecycle.Connection {
	h.stop()
	h.use(connectTimeout)
	c := h.snapshot()
	c.Packets = h.capture.packets(c.Server, h.ports)
	if h.socket != nil {
		_ = h.socket.Close()
	}
	return c
}
