package ipvs

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"time"

	libipvs "github.com/moby/ipvs"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Commands and attributes of the IPVS netlink interface (linux/ip_vs.h).
const (
	genlVersion      = 1
	genlHeaderLength = 4

	cmdNewService = 1
	cmdSetService = 2
	cmdDelService = 3
	cmdNewDest    = 5
	cmdSetDest    = 6
	cmdDelDest    = 7

	attrService = 1
	attrDest    = 2

	serviceFamily   = 1
	serviceProtocol = 2
	serviceAddr     = 3
	servicePort     = 4
	serviceMark     = 5
	serviceSched    = 6
	serviceFlags    = 7
	serviceTimeout  = 8
	serviceNetmask  = 9

	destAddr   = 1
	destPort   = 2
	destMethod = 3
	destWeight = 4
	destUpper  = 5
	destLower  = 6

	allFlags = 0xffffffff
)

// command changes one service or destination.
type command struct {
	number      uint8
	service     *libipvs.Service
	destination *libipvs.Destination
}

// commandFor returns the command for an operation, or false if it needs several or is known to
// fail.
func (t *Table) commandFor(op netstate.Op) (command, bool) {
	switch change := op.(type) {
	case netstate.ServiceChange:
		numbers := map[netstate.Verb]uint8{netstate.Add: cmdNewService, netstate.Set: cmdSetService, netstate.Del: cmdDelService}
		simple := change.Verb == netstate.Del || !t.modules.lacks(change.Value.Scheduler) && !t.modules.lacksProtocol(change.Entry.Protocol)
		return command{number: numbers[change.Verb], service: t.toService(change.Entry, change.Value)}, simple
	case netstate.DestinationChange:
		numbers := map[netstate.Verb]uint8{netstate.Add: cmdNewDest, netstate.Set: cmdSetDest, netstate.Del: cmdDelDest}
		destination, err := toDestination(change.Entry, change.Value)
		number, simple := numbers[change.Verb]
		if err != nil || !simple || change.Verb != netstate.Del && change.Value.Weight == 0 && change.Value.LastWeight > 0 {
			return command{}, false
		}
		return command{number, t.toService(change.Entry.Service, netstate.Service{}), destination}, true
	default:
		return command{}, false
	}
}

// message appends the command to data as a netlink message.
func (c command) message(data []byte, family uint16, sequence uint32) []byte {
	start := len(data)
	data = binary.NativeEndian.AppendUint32(data, 0) // the length is set below
	data = binary.NativeEndian.AppendUint16(data, family)
	data = binary.NativeEndian.AppendUint16(data, unix.NLM_F_REQUEST|unix.NLM_F_ACK)
	data = binary.NativeEndian.AppendUint32(data, sequence)
	data = binary.NativeEndian.AppendUint32(data, 0)
	data = append(data, c.number, genlVersion, 0, 0)
	data = appendNested(data, attrService, c.appendService)
	if c.destination != nil {
		data = appendNested(data, attrDest, c.appendDestination)
	}
	binary.NativeEndian.PutUint32(data[start:], uint32(len(data)-start))
	return data
}

func (c command) appendService(data []byte) []byte {
	s := c.service
	data = appendUint16(data, serviceFamily, s.AddressFamily)
	if s.FWMark != 0 {
		data = appendUint32(data, serviceMark, s.FWMark)
	} else {
		data = appendUint16(data, serviceProtocol, s.Protocol)
		data = appendAddress(data, serviceAddr, s.Address)
		data = appendAttribute(data, servicePort, binary.BigEndian.AppendUint16(nil, s.Port))
	}
	if c.destination != nil || c.number == cmdDelService {
		return data
	}
	data = appendAttribute(data, serviceSched, append([]byte(s.SchedName), 0))
	flags := binary.NativeEndian.AppendUint32(nil, s.Flags)
	data = appendAttribute(data, serviceFlags, binary.NativeEndian.AppendUint32(flags, allFlags))
	data = appendUint32(data, serviceTimeout, s.Timeout)
	return appendUint32(data, serviceNetmask, s.Netmask)
}

func (c command) appendDestination(data []byte) []byte {
	d := c.destination
	data = appendAddress(data, destAddr, d.Address)
	data = appendAttribute(data, destPort, binary.BigEndian.AppendUint16(nil, d.Port))
	if c.number == cmdDelDest {
		return data
	}
	data = appendUint32(data, destMethod, d.ConnectionFlags&libipvs.ConnFwdMask)
	data = appendUint32(data, destWeight, uint32(d.Weight))
	data = appendUint32(data, destUpper, d.UpperThreshold)
	return appendUint32(data, destLower, d.LowerThreshold)
}

// appendAttribute appends a netlink attribute: length, type and value, padded to 4 bytes.
func appendAttribute(data []byte, kind uint16, value []byte) []byte {
	return appendNested(data, kind, func(data []byte) []byte { return append(data, value...) })
}

func appendNested(data []byte, kind uint16, fill func([]byte) []byte) []byte {
	start := len(data)
	data = binary.NativeEndian.AppendUint16(data, 0) // the length is set below
	data = fill(binary.NativeEndian.AppendUint16(data, kind))
	binary.NativeEndian.PutUint16(data[start:], uint16(len(data)-start))
	for len(data)%4 != 0 {
		data = append(data, 0)
	}
	return data
}

func appendUint16(data []byte, kind, value uint16) []byte {
	return appendAttribute(data, kind, binary.NativeEndian.AppendUint16(nil, value))
}

func appendUint32(data []byte, kind uint16, value uint32) []byte {
	return appendAttribute(data, kind, binary.NativeEndian.AppendUint32(nil, value))
}

// appendAddress appends an address as a 16-byte union nf_inet_addr.
func appendAddress(data []byte, kind uint16, ip net.IP) []byte {
	var addr [16]byte
	copy(addr[:], ip)
	return appendAttribute(data, kind, addr[:])
}

// send runs commands in order and returns the result of each.
func (t *Table) send(ctx context.Context, commands []command) ([]error, error) {
	family, err := t.conn.lookUp()
	if err != nil {
		return nil, err
	}
	return t.ns.SendBatch(ctx, unix.NETLINK_GENERIC, len(commands), func(data []byte, number int) []byte {
		return commands[number].message(data, family, uint32(number))
	})
}

// request sends a command that moby/ipvs does not implement, limited by the timeout and ctx.
func (t *Table) request(ctx context.Context, number uint8, flags int, payload *nl.RtAttr) ([][]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	family, err := t.conn.lookUp()
	if err != nil {
		return nil, err
	}
	timeout := t.ns.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		// A timeout of 0 would mean none.
		timeout = max(min(timeout, time.Until(deadline)), time.Millisecond)
	}
	req := nl.NewNetlinkRequest(int(family), flags)
	req.AddData(&nl.Genlmsg{Command: number, Version: genlVersion})
	if payload != nil {
		req.AddData(payload)
	}
	replies, err := t.ns.Execute(req, unix.NETLINK_GENERIC, 0, timeout)
	if errors.Is(err, unix.EAGAIN) {
		return nil, netns.ErrLostReply
	}
	return replies, err
}
