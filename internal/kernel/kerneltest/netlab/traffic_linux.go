package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// replyTimeout is how long to wait for an expected reply, and silenceTimeout for an unexpected one.
const (
	replyTimeout   = 20 * time.Second
	silenceTimeout = 700 * time.Millisecond
)

// ErrNoAnswer means that a request timed out or could not connect.
var ErrNoAnswer = errors.New("no answer")

// ServeTCP answers each connection to address with name, until the test ends.
func (n *NS) ServeTCP(address, name string) {
	n.t.Helper()
	n.serveTCP(address, func(net.Conn) string { return name })
}

// ServeClientAddr answers each connection with name and the client's address, until the test ends.
func (n *NS) ServeClientAddr(address, name string) {
	n.t.Helper()
	n.serveTCP(address, func(conn net.Conn) string {
		return name + " " + netip.MustParseAddrPort(conn.RemoteAddr().String()).Addr().Unmap().String()
	})
}

func (n *NS) serveTCP(address string, answer func(net.Conn) string) {
	n.t.Helper()
	var listener net.Listener
	n.must("listening on "+address, n.Do(func() error {
		var err error
		listener, err = net.Listen("tcp", address)
		return err
	}))
	n.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte(answer(conn)))
			_ = conn.Close()
		}
	}()
}

// ServeUDP answers each datagram with name, until the test ends. The address must not be a
// wildcard, because it is the source of the replies.
func (n *NS) ServeUDP(address, name string) {
	n.t.Helper()
	var conn net.PacketConn
	n.must("listening on "+address, n.Do(func() error {
		var err error
		conn, err = net.ListenPacket("udp", address)
		return err
	}))
	n.t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buf := make([]byte, 64)
		for {
			_, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte(name), from)
		}
	}()
}

// Request connects over "tcp" or "udp", from source unless that is empty, and returns the response.
func (n *NS) Request(network, source, address string) (string, error) {
	return n.request(network, source, address, 1, replyTimeout)
}

// RequestUDP sends a datagram of the given size, fragmented if necessary, and returns the response.
func (n *NS) RequestUDP(address string, size int) (string, error) {
	return n.request("udp", "", address, size, replyTimeout)
}

// Refused returns an error if address responds. A rejection or a timeout is success.
func (n *NS) Refused(network, address string) error { return n.RefusedTo(network, "", address) }

// RefusedTo is Refused for a source address.
func (n *NS) RefusedTo(network, source, address string) error {
	answer, err := n.request(network, source, address, 1, silenceTimeout)
	if err == nil {
		return fmt.Errorf("%s answers %q to %q", address, answer, source)
	}
	return nil
}

func (n *NS) request(network, source, address string, size int, limit time.Duration) (string, error) {
	deadline := time.Now().Add(limit)
	dialer := net.Dialer{Deadline: deadline}
	if source != "" {
		if network == "udp" {
			dialer.LocalAddr = &net.UDPAddr{IP: net.ParseIP(source)}
		} else {
			dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(source)}
		}
	}
	var conn net.Conn
	err := n.Do(func() error {
		var err error
		conn, err = dialer.DialContext(context.Background(), network, address)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	defer conn.Close() //nolint:errcheck // nothing is written after the request
	_ = conn.SetDeadline(deadline)
	if network == "udp" {
		if _, err := conn.Write(make([]byte, size)); err != nil {
			return "", err
		}
	}
	buf := make([]byte, 64)
	length, err := conn.Read(buf)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "", ErrNoAnswer
	}
	return string(buf[:length]), err
}

// Sniff captures frames on a link. The returned function stops it and counts the matching frames.
func (n *NS) Sniff(link string, match func(frame []byte) bool) func() int {
	n.t.Helper()
	var fd int
	n.must("sniffing", n.Do(func() error {
		var err error
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, int(htons(unix.ETH_P_ALL)))
		if err != nil {
			return err
		}
		return unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: htons(unix.ETH_P_ALL), Ifindex: n.Link(link).Attrs().Index})
	}))
	return func() int {
		defer unix.Close(fd) //nolint:errcheck // it was only read
		count := 0
		buf := make([]byte, 2048)
		for {
			// All captured frames are queued in the socket by now.
			size, _, err := unix.Recvfrom(fd, buf, unix.MSG_DONTWAIT)
			if err != nil {
				return count
			}
			if match(buf[:size]) {
				count++
			}
		}
	}
}

func htons(v uint16) uint16 { return v<<8 | v>>8 }
