package lasthop

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// CountersTableName is the name of both tables of Counters.
	CountersTableName = "lvs-operator-traffic"
	// countPriority is after DNAT, and before the reverse translation of replies. Packets in both
	// directions then carry the pod's address.
	countPriority = -90
	// counterCapacity makes the sets plain hash tables. It has room to replace all of an agent's 4,096 counters at once.
	counterCapacity = 12000
)

// The sets of a family. They have the same elements, each with a counter.
const (
	connectionsSet = "connections"
	receivedSet    = "received"
	sentSet        = "sent"
)

var counterNames = [...]string{connectionsSet, receivedSet, sentSet}

// Counters counts the traffic of each service and pod. It has tables of its own, one per family, so
// that the counts survive when a new agent rewrites the LastHop, and a kernel without counters in
// sets (before Linux 5.7) still forwards.
type Counters nft.Namespace

// Set makes the kernel count exactly these destinations, and keeps their existing counters. A
// family without any has no table. A service that is in ports must have one range there, which is
// counted as a whole.
func (c Counters) Set(keys []netstate.DestinationKey, ports netstate.ServicePorts) (err error) {
	for _, f := range nft.Families {
		var singles, ranges []nftables.SetElement
		for _, key := range keys {
			switch last := ports.Of(key.Service)[0].Last; {
			case !f.Contains(key.Addr):
			case last == key.Service.Port:
				singles = append(singles, nftables.SetElement{Key: counterKey(key)})
			default:
				end := key
				end.Service.Port, end.Port = last, last
				ranges = append(ranges, nftables.SetElement{Key: counterKey(key), KeyEnd: counterKey(end)})
			}
		}
		err = errors.Join(err, c.setFamily(f, singles, ranges))
	}
	if err != nil {
		return fmt.Errorf("writing the nftables table %s: %w", CountersTableName, err)
	}
	return nil
}

// Remove deletes the tables, if they exist.
func (c Counters) Remove(context.Context) error { return c.Set(nil, nil) }

func (c Counters) setFamily(f nft.Family, singles, ranges []nftables.SetElement) error {
	conn, err := nft.Namespace(c).Connect()
	if err != nil {
		return err
	}
	if len(singles)+len(ranges) == 0 {
		if nft.HasSet(conn, counterSet(f, sentSet)) {
			conn.DelTable(countersTable(f))
		}
		return conn.Flush()
	}
	if err := nft.Namespace(c).Ensure(describeCounters(f, singles, ranges)); err != nil {
		return err
	}
	if len(ranges) == 0 && nft.HasSet(conn, rangeSet(counterSet(f, sentSet))) {
		for _, name := range counterNames {
			conn.DelSet(rangeSet(counterSet(f, name)))
		}
	}
	return conn.Flush()
}

// Read returns the counters of all destinations, without their open connections.
func (c Counters) Read() (map[netstate.DestinationKey]telemetry.Traffic, error) {
	conn, err := nft.Namespace(c).Connect()
	if err != nil {
		return nil, err
	}
	all := map[netstate.DestinationKey]telemetry.Traffic{}
	for _, f := range nft.Families {
		if !nft.HasSet(conn, counterSet(f, sentSet)) {
			continue
		}
		connections, connectionsErr := readVolumes(conn, f, connectionsSet)
		received, receivedErr := readVolumes(conn, f, receivedSet)
		sent, sentErr := readVolumes(conn, f, sentSet)
		if err := errors.Join(connectionsErr, receivedErr, sentErr); err != nil {
			return nil, fmt.Errorf("reading the nftables table %s: %w", CountersTableName, err)
		}
		for key, first := range connections {
			// A dump can skip elements during a change. A 0 in their place would look like a reset.
			if in, out := received[key], sent[key]; in != nil && out != nil {
				all[key] = telemetry.Traffic{Connections: first.Packets, Received: *in, Sent: out}
			}
		}
	}
	return all, nil
}

func readVolumes(conn *nftables.Conn, f nft.Family, set string) (map[netstate.DestinationKey]*telemetry.Volume, error) {
	elements, err := conn.GetSetElements(counterSet(f, set))
	if ranges := rangeSet(counterSet(f, set)); err == nil && nft.HasSet(conn, ranges) {
		var more []nftables.SetElement
		more, err = conn.GetSetElements(ranges)
		elements = append(elements, more...)
	}
	volumes := make(map[netstate.DestinationKey]*telemetry.Volume, len(elements))
	for _, e := range elements {
		if key, ok := parseCounterKey(f, e.Key); ok && e.Counter != nil {
			volumes[key] = &telemetry.Volume{Packets: e.Counter.Packets, Bytes: e.Counter.Bytes}
		}
	}
	return volumes, err
}

// Connections counts the translated flows in conntrack by destination. ports is that of Set.
func (c Counters) Connections(ports netstate.ServicePorts) (map[netstate.DestinationKey]netstate.Connections, error) {
	all := map[netstate.DestinationKey]netstate.Connections{}
	ranges := ports.Ranges()
	err := conntrack.Table{NetNS: c.NetNS}.Each(conntrack.Filter{DNAT: true}, func(f conntrack.Flow) {
		service, inRange := ranges.ServiceAt(f.Protocol, f.Destination)
		key := netstate.DestinationKey{Service: service, Addr: f.Server.Addr(), Port: f.Server.Port()}
		if inRange {
			key.Port = service.Port
		}
		count := all[key]
		if f.Established {
			count.Active++
		} else {
			count.Inactive++
		}
		all[key] = count
	})
	return all, err
}

func countersTable(f nft.Family) *nftables.Table {
	return &nftables.Table{Name: CountersTableName, Family: f.TableFamily}
}

func counterSet(f nft.Family, name string) *nftables.Set {
	set := f.NewSet(countersTable(f), name,
		nftables.MustConcatSetType(f.AddressType, nftables.TypeInetProto, nftables.TypeInetService, f.AddressType, nftables.TypeInetService))
	set.Counter = true
	set.Size = counterCapacity
	return set
}

// counterKey encodes VIP, protocol, port, pod address and pod port, each padded to 32 bits.
func counterKey(key netstate.DestinationKey) []byte {
	return slices.Concat(serviceElement(key.Service), key.Addr.AsSlice(), binary.BigEndian.AppendUint16(nil, key.Port), []byte{0, 0})
}

func parseCounterKey(f nft.Family, data []byte) (key netstate.DestinationKey, ok bool) {
	n := int(f.AddressLen)
	if len(data) != 2*n+12 {
		return key, false
	}
	key.Service.Key.Addr = nft.ParseAddress(data[:n])
	key.Service.Protocol = netstate.Protocol(data[n])
	key.Service.Port = binary.BigEndian.Uint16(data[n+4:])
	key.Addr = nft.ParseAddress(data[n+8 : 2*n+8])
	key.Port = binary.BigEndian.Uint16(data[2*n+8:])
	return key, true
}
