package ipvs

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// procTable is the IPVS table as text. It is much cheaper to read than netlink, which needs one
// request per service for the destinations.
const procTable = "/proc/thread-self/net/ip_vs"

// Digests returns a hash of the services and destinations of each VIP. It ignores thresholds,
// scheduler flags and connection counts. Digests of different Tables are not comparable.
func (t *Table) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	sums := map[netstate.Key]uint64{}
	err := t.ns.Run(ctx, func() error {
		table, err := os.Open(procTable)
		if err != nil {
			return err
		}
		return errors.Join(digestTable(sums, t.seed, table, t.marks.MarkedService), table.Close())
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading the IPVS table: %w", err)
	}
	return sums, nil
}

// DigestOf predicts the digest of a VIP with the given state. It returns false if the digest also
// depends on firewall marks, persistence (which is in kernel ticks) or destination order.
func (t *Table) DigestOf(key netstate.Key, state netstate.State) (uint64, bool) {
	sums := map[netstate.Key]uint64{}
	table, ok := tableOf(state)
	if !ok || digestTable(sums, t.seed, bytes.NewReader(table), t.marks.MarkedService) != nil {
		return 0, false
	}
	return sums[key], true
}

// tableOf formats the columns of procTable that digests cover.
func tableOf(state netstate.State) (table []byte, ok bool) {
	destinations := map[netstate.ServiceKey][]byte{}
	for k, destination := range state.Destinations {
		method := "Masq"
		switch destination.Method {
		case netstate.DR:
			method = "Route"
		case netstate.TUN:
			method = "Tunnel"
		case netstate.NAT:
		}
		destinations[k.Service] = fmt.Appendf(destinations[k.Service], "-> %s %s %d\n", tableName(k.Addr, k.Port), method, destination.Weight)
	}
	for k, service := range state.Services {
		if k.Marked || service.Persistence != 0 || service.Ordered() {
			return nil, false
		}
		table = fmt.Appendf(table, "%s %s %s", k.Protocol, tableName(k.Key.Addr, k.Port), service.Scheduler)
		if service.OnePacket && k.Key.Addr.Is4() {
			table = append(table, " ops"...)
		}
		table = append(append(table, '\n'), destinations[k]...)
	}
	return table, true
}

// tableName formats an address and port as procTable does.
func tableName(addr netip.Addr, port uint16) string {
	if addr.Is4() {
		return fmt.Sprintf("%X:%04X", addr.AsSlice(), port)
	}
	return fmt.Sprintf("[%s]:%04X", addr.StringExpanded(), port)
}

// digestTable adds the hash of each line to its VIP's sum. ip_vs_ctl.c prints a line per service,
// then a line starting with "->" per destination, whose last two columns count connections.
func digestTable(sums map[netstate.Key]uint64, seed maphash.Seed, table io.Reader, marked func(uint32) (netstate.ServiceKey, bool)) error {
	var (
		key           netstate.Key
		ours, ordered bool
		// service is the hash of the service's line, and place the destination's position if order
		// matters.
		service, place uint64
		columns        [][]byte
		line           maphash.Hash
	)
	line.SetSeed(seed)
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		columns = slices.AppendSeq(columns[:0], bytes.FieldsSeq(lines.Bytes()))
		if len(columns) < 3 {
			continue
		}
		destination := bytes.Equal(columns[0], []byte("->"))
		if destination {
			columns = columns[:min(len(columns), 4)]
		}
		line.Reset()
		for _, column := range columns {
			line.Write(column)
			line.WriteByte(' ')
		}
		if !destination {
			key, ours = keyOf(columns, marked)
			service = line.Sum64()
			place = 0
			ordered = netstate.Service{Scheduler: string(columns[2])}.Ordered()
		} else if ordered {
			place++
		}
		if ours {
			sums[key] += maphash.Comparable(seed, [3]uint64{service, place, line.Sum64()})
		}
	}
	return lines.Err()
}

// keyOf returns the VIP of a service line, or false for a header or an unknown firewall mark.
func keyOf(columns [][]byte, marked func(uint32) (netstate.ServiceKey, bool)) (netstate.Key, bool) {
	name := string(columns[1])
	if string(columns[0]) == "FWM" {
		mark, err := strconv.ParseUint(name, 16, 32)
		service, owned := marked(uint32(mark))
		return service.Key, owned && err == nil
	}
	if addr, _, six := strings.Cut(strings.TrimPrefix(name, "["), "]"); six {
		vip, err := netip.ParseAddr(addr)
		return netstate.Key{Addr: vip}, err == nil
	}
	if len(name) != len("C0000201:0050") {
		return netstate.Key{}, false
	}
	addr, err := strconv.ParseUint(name[:8], 16, 32)
	return netstate.Key{Addr: netip.AddrFrom4([4]byte{byte(addr >> 24), byte(addr >> 16), byte(addr >> 8), byte(addr)})}, err == nil
}
