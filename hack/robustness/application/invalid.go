package application

import (
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// The values of TCP_REPAIR_QUEUE in linux/tcp.h.
const receiveQueue, sendQueue = 1, 2

// SurviveInvalidSegments sends segments far beyond the window, which conntrack takes for invalid, and then a request.
// It sends two, because a director waits a second before it resets a connection that it does not know.
func (c *Conn) SurviveInvalidSegments() error {
	for _, pause := range []time.Duration{1100 * time.Millisecond, 100 * time.Millisecond} {
		if err := c.sendInvalidSegment(); err != nil {
			return err
		}
		time.Sleep(pause)
	}
	return c.Request()
}

func (c *Conn) sendInvalidSegment() error {
	next, err := c.sequenceNumber(sendQueue)
	if err != nil {
		return err
	}
	expected, err := c.sequenceNumber(receiveQueue)
	if err != nil {
		return err
	}
	from, to := c.socket.LocalAddr().(*net.TCPAddr), c.socket.RemoteAddr().(*net.TCPAddr)
	return network.Do(c.host, func() error {
		raw, err := net.DialIP("ip:6", &net.IPAddr{IP: from.IP}, &net.IPAddr{IP: to.IP})
		if err != nil {
			return err
		}
		_, err = raw.Write(acknowledgment(from, to, next+1<<30+serial.Add(1), expected))
		if errors.Is(err, unix.EPERM) {
			err = nil // The host's own rules have dropped it.
		}
		return errors.Join(err, raw.Close())
	})
}

func (c *Conn) sequenceNumber(queue int) (uint32, error) {
	socket, err := c.socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	var number int
	var entering, reading, leaving error
	err = socket.Control(func(fd uintptr) {
		set := func(option, value int) error { return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, option, value) }
		entering = errors.Join(set(unix.TCP_REPAIR, unix.TCP_REPAIR_ON), set(unix.TCP_REPAIR_QUEUE, queue))
		number, reading = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUEUE_SEQ)
		leaving = set(unix.TCP_REPAIR, unix.TCP_REPAIR_OFF_NO_WP)
	})
	return uint32(number), errors.Join(err, entering, reading, leaving)
}

// acknowledgment returns a TCP header without options (RFC 9293).
func acknowledgment(from, to *net.TCPAddr, sequence, acknowledged uint32) []byte {
	const size, offsetAndACK, window = 20, 0x5010, 512
	header := make([]byte, size)
	binary.BigEndian.PutUint16(header[0:], uint16(from.Port))
	binary.BigEndian.PutUint16(header[2:], uint16(to.Port))
	binary.BigEndian.PutUint32(header[4:], sequence)
	binary.BigEndian.PutUint32(header[8:], acknowledged)
	binary.BigEndian.PutUint16(header[12:], offsetAndACK)
	binary.BigEndian.PutUint16(header[14:], window)
	// The prefix of an IPv4-mapped address is a zero in one's complement.
	sum := uint32(unix.IPPROTO_TCP + size)
	for word := range slices.Chunk(slices.Concat([]byte(from.IP), to.IP, header), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	binary.BigEndian.PutUint16(header[16:], ^uint16(sum%0xffff))
	return header
}
