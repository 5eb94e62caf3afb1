//go:build rig

package native

import (
	"cmp"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// announcement is a gratuitous ARP frame.
type announcement struct {
	at  time.Time
	mac string
	vip netip.Addr
}

// capture is a packet socket whose frames carry the kernel's timestamps, so the reader's delays do not count.
type capture int

func newCapture(t *testing.T, host string, etherType uint16) capture {
	t.Helper()
	var fd int
	rigtest.Must(t, network.Do(host, func() error {
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType))
		return errors.Join(err,
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20),
			unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: link.Index}))
	}))
	t.Cleanup(func() { _ = unix.Close(fd) })
	return capture(fd)
}

// drain passes the start of each new frame to handle.
func (c capture) drain(t *testing.T, handle func(at time.Time, frame []byte)) {
	t.Helper()
	frame, control := make([]byte, 128), make([]byte, 64)
	for {
		size, _, _, _, err := unix.Recvmsg(int(c), frame, control, 0)
		if errors.Is(err, unix.EAGAIN) {
			return
		}
		var stamp unix.Timespec
		_, decodeErr := binary.Decode(control[unix.CmsgLen(0):], binary.NativeEndian, &stamp)
		rigtest.Must(t, errors.Join(err, decodeErr))
		handle(time.Unix(stamp.Unix()), frame[:size])
	}
}

func (c capture) announcements(t *testing.T) (all []announcement) {
	t.Helper()
	c.drain(t, func(at time.Time, frame []byte) {
		if arp, err := ethernet.DecodeARP(frame); err == nil && arp.SenderIP == arp.TargetIP {
			all = append(all, announcement{at, arp.SenderMAC.String(), arp.SenderIP})
		}
	})
	return all
}

// longestSilence returns the longest time between two UDP packets of IPv4.
func (c capture) longestSilence(t *testing.T) (longest time.Duration) {
	t.Helper()
	const protocolOffset = 23
	var last time.Time
	c.drain(t, func(at time.Time, frame []byte) {
		if frame[protocolOffset] == unix.IPPROTO_UDP {
			longest = max(longest, at.Sub(cmp.Or(last, at)))
			last = at
		}
	})
	return longest
}
