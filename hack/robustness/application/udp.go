package application

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// minDatagram has room for the pod's name and the number of the request.
	minDatagram = nameSize + 4
	// Path MTU discovery costs one of maxAttempts for each narrower link, in each direction.
	maxAttempts   = 5
	retryInterval = timeout / maxAttempts
)

// Session is a client's UDP socket with a fixed port.
type Session struct {
	// Pod has answered last.
	Pod string

	socket   *net.UDPConn
	requests uint32
}

// OpenSession opens a socket on a host, and sends one request.
func OpenSession(host, address string) (*Session, error) {
	s := &Session{}
	server := net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address))
	own := &net.UDPAddr{Port: nextPort()}
	err := network.Do(host, func() (err error) {
		s.socket, err = net.DialUDP("udp", own, server)
		return err
	})
	if err != nil {
		return s, err
	}
	return s, s.Request()
}

// Close may also follow a failure.
func (s *Session) Close() {
	if s.socket != nil {
		_ = s.socket.Close()
	}
}

// Request exchanges a small datagram.
func (s *Session) Request() error { return s.exchange(minDatagram) }

// RequestSizes exchanges a datagram with each size of payload.
func (s *Session) RequestSizes(sizes ...int) error {
	for _, size := range sizes {
		if err := s.exchange(size); err != nil {
			return fmt.Errorf("%d bytes: %w", size, err)
		}
	}
	return nil
}

func (s *Session) exchange(size int) (err error) {
	s.requests++
	buffer := make([]byte, size)
	for range maxAttempts {
		deadline := time.Now().Add(retryInterval)
		_ = s.socket.SetDeadline(deadline)
		if err = s.attempt(buffer); err == nil {
			return nil
		}
		time.Sleep(time.Until(deadline))
	}
	return err
}

func (s *Session) attempt(buffer []byte) error {
	binary.BigEndian.PutUint32(buffer[nameSize:], s.requests)
	if _, err := s.socket.Write(buffer); err != nil {
		return err
	}
	for {
		n, err := s.socket.Read(buffer)
		if err != nil {
			return err
		}
		if n == len(buffer) && binary.BigEndian.Uint32(buffer[nameSize:]) == s.requests {
			s.Pod = strings.TrimSpace(string(buffer[:nameSize]))
			return nil
		}
	}
}
