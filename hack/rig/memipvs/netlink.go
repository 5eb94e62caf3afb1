package memipvs

import (
	"context"
	"encoding/binary"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Attributes of the IPVS netlink interface (linux/ip_vs.h).
const (
	attrService, attrDest, attrDaemon = 1, 2, 3

	serviceFamily, serviceProtocol, serviceAddr, servicePort, serviceMark = 1, 2, 3, 4, 5
	serviceScheduler, serviceFlags, serviceTimeout, serviceNetmask        = 6, 7, 8, 9

	destAddr, destPort, destMethod, destWeight, destUpper, destLower = 1, 2, 3, 4, 5, 6

	daemonRole    = 1
	infoTableSize = 2
)

// attributes has the value of each type. A missing or short number reads as zero.
type attributes map[uint16][]byte

func parse(data []byte) attributes {
	all := attributes{}
	list, _ := netlink.UnmarshalAttributes(data) // A malformed request finds no service.
	for _, attribute := range list {
		all[attribute.Type&^unix.NLA_F_NESTED] = attribute.Data
	}
	return all
}

func (a attributes) padded(kind uint16) []byte {
	value := make([]byte, net.IPv6len)
	copy(value, a[kind])
	return value
}

func (a attributes) short(kind uint16) uint16 { return binary.NativeEndian.Uint16(a.padded(kind)) }
func (a attributes) long(kind uint16) uint32  { return binary.NativeEndian.Uint32(a.padded(kind)) }

func (a attributes) addrPort(family, addr, port uint16) netip.AddrPort {
	ip := a.padded(addr)
	if family == unix.AF_INET {
		ip = ip[:net.IPv4len]
	}
	return addrPort(ip, binary.BigEndian.Uint16(a.padded(port)))
}

// decode reads a generic netlink message.
func decode(message []byte) change {
	outer := parse(message[unix.GENL_HDRLEN:])
	s, d := parse(outer[attrService]), parse(outer[attrDest])
	key := serviceKey{Family: s.short(serviceFamily), Mark: s.long(serviceMark)}
	if key.Mark == 0 {
		key.Protocol = s.short(serviceProtocol)
		key.At = s.addrPort(key.Family, serviceAddr, servicePort)
	}
	return change{
		Command: message[0], Service: key,
		Settings: settings{unix.ByteSliceToString(s[serviceScheduler]), s.long(serviceFlags), s.long(serviceTimeout), s.long(serviceNetmask)},
		Destination: destination{
			d.addrPort(key.Family, destAddr, destPort), d.long(destMethod), d.long(destWeight), d.long(destUpper), d.long(destLower),
		},
	}
}

func reply(attribute *nl.RtAttr) []byte {
	return append(make([]byte, unix.GENL_HDRLEN), attribute.Serialize()...)
}

// SendBatch replaces netns.Namespace.SendBatch.
func (t *Table) SendBatch(ctx context.Context, _, count int, message func(data []byte, number int) []byte) ([]error, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	results := make([]error, count)
	for i := range results {
		results[i] = t.apply(decode(message(nil, i)[unix.NLMSG_HDRLEN:]))
	}
	return results, nil
}

// Execute replaces netns.Namespace.Execute, for the sync daemons and the size of the connection table.
func (t *Table) Execute(request *nl.NetlinkRequest, _ int, _ uint16, _ time.Duration) ([][]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	message := request.Serialize()[unix.NLMSG_HDRLEN:]
	role := parse(parse(message[unix.GENL_HDRLEN:])[attrDaemon]).long(daemonRole)
	switch message[0] {
	case getInfo:
		return [][]byte{reply(nl.NewRtAttr(infoTableSize, nl.Uint32Attr(4096)))}, nil
	case getDaemon:
		return slices.Collect(maps.Values(t.daemons)), nil
	case newDaemon:
		if t.daemons[role] != nil {
			return nil, unix.EEXIST
		}
		t.daemons[role] = message
	case delDaemon:
		delete(t.daemons, role)
	default:
		return nil, unix.EOPNOTSUPP
	}
	return nil, nil
}

// Conn replaces the netlink.Conn that reads statistics. All counters are zero.
type Conn struct{ table *Table }

// Dial replaces netlink.Dial.
func (t *Table) Dial(int, *netlink.Config) (*Conn, error) { return &Conn{t}, nil }

// Execute answers a request for a service or its destinations.
func (c *Conn) Execute(request netlink.Message) (replies []netlink.Message, _ error) {
	query := decode(request.Data)
	found, err := c.table.get(query.Service)
	if query.Command != getDest {
		return nil, err
	}
	for _, d := range found.destinations {
		entry := nl.NewRtAttr(attrDest, nil)
		entry.AddRtAttr(destAddr, d.At.Addr().AsSlice())
		entry.AddRtAttr(destPort, binary.BigEndian.AppendUint16(nil, d.At.Port()))
		replies = append(replies, netlink.Message{Data: reply(entry)})
	}
	return replies, nil
}

// SetDeadline does nothing, because Execute does not block.
func (*Conn) SetDeadline(time.Time) error { return nil }

// Close does nothing.
func (*Conn) Close() error { return nil }
