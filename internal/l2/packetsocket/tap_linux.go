package packetsocket

import (
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Tap receives copies of the packets of all interfaces, in both directions. It sees incoming packets before
// any tc filter or firewall, and outgoing ones after them. It is not safe for concurrent use.
type Tap struct {
	*Port
	ancillary []byte
}

// Captured is one packet of a Tap.
type Captured struct {
	// Frame starts with a link-layer header of HeaderLen bytes. Most tunnel devices have none.
	Frame     []byte
	HeaderLen int
	// Length is that of the whole packet, without the link-layer header.
	Length              int
	Interface           int
	Outgoing, OtherHost bool
}

// OpenTap is like Open for all interfaces and protocols.
func OpenTap(program []bpf.Instruction) (*Tap, error) {
	port, err := Open(0, unix.ETH_P_ALL, program)
	if err != nil {
		return nil, err
	}
	err = port.control(func(fd int) error { return unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_AUXDATA, 1) })
	if err != nil {
		return nil, errors.Join(err, port.Close())
	}
	return &Tap{Port: port, ancillary: make([]byte, unix.CmsgSpace(binary.Size(unix.TpacketAuxdata{})))}, nil
}

// Passed returns the number of packets that have passed the filter since the last call, including those that did not fit in the queue.
func (t *Tap) Passed() (uint32, error) {
	stats, err := t.conn.Stats()
	if err != nil {
		return 0, fmt.Errorf("reading the socket's statistics: %w", err)
	}
	return stats.Packets, nil
}

// Next reads a packet into buf. It does not block, and returns false if no packet is queued.
func (t *Tap) Next(buf []byte) (Captured, bool, error) {
	var n int
	var from unix.Sockaddr
	err := t.control(func(fd int) (err error) {
		n, _, _, from, err = unix.Recvmsg(fd, buf, t.ancillary, 0)
		return err
	})
	if errors.Is(err, unix.EAGAIN) {
		return Captured{}, false, nil
	}
	if err != nil {
		return Captured{}, false, fmt.Errorf("receiving: %w", err)
	}
	var layout unix.TpacketAuxdata
	_, err = binary.Decode(t.ancillary[unix.CmsgLen(0):], binary.NativeEndian, &layout)
	link, ok := from.(*unix.SockaddrLinklayer)
	if err != nil || !ok {
		return Captured{}, false, errors.New("receiving: the kernel did not describe the packet")
	}
	return Captured{
		Frame: buf[:n], HeaderLen: min(int(layout.Net), n), Length: int(layout.Len) - int(layout.Net), Interface: link.Ifindex,
		Outgoing: link.Pkttype == unix.PACKET_OUTGOING, OtherHost: link.Pkttype == unix.PACKET_OTHERHOST,
	}, true, nil
}
