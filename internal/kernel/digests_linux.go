package kernel

import (
	"bufio"
	"bytes"
	"cmp"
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

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ipvsTable is IPVS's table as text. Reading it costs a small part of what netlink takes,
// which has to be asked for the destinations of each service.
const ipvsTable = "/proc/thread-self/net/ip_vs"

// digests tell what the kernel holds of each key, as sums, so that the order in which it
// is read makes no difference.
type digests struct {
	seed maphash.Seed
	of   map[netstate.Key]uint64
}

func add[T comparable](d digests, key netstate.Key, entry T) {
	d.of[key] += maphash.Comparable(d.seed, entry)
}

// Digests returns a number for each key, which is another one when somebody has changed
// what the kernel holds of the key. It reads whole tables, but for thresholds, scheduler
// flags and connections: these make no difference. Numbers of two clients say nothing
// about each other.
func (c *Client) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	d := digests{c.seed, map[netstate.Key]uint64{}}
	if err := c.digestAddresses(ctx, d); err != nil {
		return nil, err
	}
	guard, err := c.listGuard(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range guard {
		add(d, netstate.Key{Addr: k.VIP}, k)
	}
	err = c.netns.run(ctx, func() error {
		table, err := os.Open(ipvsTable)
		if err != nil {
			return err
		}
		return errors.Join(digestIPVS(d, table, c.marks.service), table.Close())
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("reading IPVS's table: %w", err)
	}
	return d.of, nil
}

// DigestOf returns what Digests says of a key of which the kernel holds just this. False says that the state
// does not tell: the table has marks, persistence in the kernel's ticks, and the order of destinations.
func (c *Client) DigestOf(key netstate.Key, state netstate.State) (uint64, bool) {
	d := digests{c.seed, map[netstate.Key]uint64{}}
	for k, address := range state.Addresses {
		add(d, key, k)
		if k.Link == netstate.DummyLink && k.Addr.Is4() {
			add(d, key, [2]netip.Addr{k.Addr, cmp.Or(address.Source, k.Addr)})
		}
	}
	for k := range state.Guard {
		add(d, key, k)
	}
	table, tells := tableOf(state)
	if !tells || digestIPVS(d, bytes.NewReader(table), c.marks.service) != nil {
		return 0, false
	}
	return d.of[key], true
}

// tableOf writes the columns of IPVS's table that digests go by.
func tableOf(state netstate.State) (table []byte, tells bool) {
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
		if k.Marked || k.Key.Mark != 0 || service.Persistence != 0 || service.Ordered() {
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

// tableName is an address with a port as the table has it.
func tableName(addr netip.Addr, port uint16) string {
	if addr.Is4() {
		return fmt.Sprintf("%X:%04X", addr.AsSlice(), port)
	}
	return fmt.Sprintf("[%s]:%04X", addr.StringExpanded(), port)
}

// digestAddresses adds the VIPs by their interfaces, and the sources of their local routes.
func (c *Client) digestAddresses(ctx context.Context, d digests) error {
	all, err := c.auditAddresses(ctx)
	if err != nil {
		return err
	}
	for _, k := range all {
		add(d, netstate.Key{Addr: k.Addr}, k)
	}
	link, err := c.linkByName(netstate.DummyLink)
	if errors.Is(err, ErrNoLink) {
		return nil
	}
	if err != nil {
		return err
	}
	routes, err := steady(ctx, "listing local routes", func() ([]netlink.Route, error) {
		return c.dumps.RouteListFiltered(unix.AF_INET, &netlink.Route{Table: unix.RT_TABLE_LOCAL, LinkIndex: link.Attrs().Index},
			netlink.RT_FILTER_TABLE|netlink.RT_FILTER_OIF)
	})
	if err != nil {
		return err
	}
	for i := range routes {
		if routes[i].Dst != nil {
			addr := fromIP(routes[i].Dst.IP.To4())
			add(d, netstate.Key{Addr: addr}, [2]netip.Addr{addr, fromIP(routes[i].Src.To4())})
		}
	}
	return nil
}

// digestIPVS adds services and destinations, as ip_vs_ctl.c writes them: a line for each
// service, and one that begins with an arrow for each of its destinations, whose last two
// columns count connections. Marked says which service a firewall mark is of.
func digestIPVS(d digests, table io.Reader, marked func(uint32) (netstate.ServiceKey, bool)) error {
	var (
		key           netstate.Key
		ours, ordered bool
		// service is the sum of the service's line, place that of a destination where the order counts.
		service, place uint64
		columns        [][]byte
		line           maphash.Hash
	)
	line.SetSeed(d.seed)
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		if columns = slices.AppendSeq(columns[:0], bytes.FieldsSeq(lines.Bytes())); len(columns) < 3 {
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
			service, place, ordered = line.Sum64(), 0, netstate.Service{Scheduler: string(columns[2])}.Ordered()
		} else if ordered {
			place++
		}
		if ours {
			add(d, key, [3]uint64{service, place, line.Sum64()})
		}
	}
	return lines.Err()
}

// keyOf returns the key of a service by the first two columns of its line; false for a
// line that is about none.
func keyOf(columns [][]byte, marked func(uint32) (netstate.ServiceKey, bool)) (netstate.Key, bool) {
	name := string(columns[1])
	if string(columns[0]) == "FWM" {
		mark, err := strconv.ParseUint(name, 16, 32)
		if service, known := marked(uint32(mark)); known {
			return service.Key, true
		}
		return netstate.Key{Mark: uint32(mark)}, err == nil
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
