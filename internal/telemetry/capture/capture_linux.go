package capture

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// A flood must not take the CPU from a director's heartbeats. Packets therefore never wake the process, which reads
// small batches, and closes a socket after a fixed number.
const (
	readInterval   = 20 * time.Millisecond
	batchSize      = 128
	maxFlowPackets = 64 * batchSize
	maxArrivals    = 2 * batchSize
)

// Run implements export.Tracer.Capture in the network namespace of the calling thread.
func Run(ctx context.Context, q telemetry.TraceQuery, servers []netip.Addr, started func()) (telemetry.Trace, error) {
	servers = slices.Compact(slices.SortedFunc(slices.Values(servers), netip.Addr.Compare))
	r := &recorder{query: q, servers: servers, linkName: linkNames{}.of}
	flows, err := open(flowFilter(q, servers), maxFlowPackets, r.add)
	if err != nil {
		return telemetry.Trace{}, err
	}
	defer flows.close()
	// Other clients have their own socket, so that they cannot displace the traced packets.
	arrivals, err := open(arrivalFilter(q.Target), maxArrivals, r.addArrival)
	if err != nil {
		return telemetry.Trace{}, err
	}
	defer arrivals.close()
	started()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-time.After(readInterval):
		}
		flows.read()
		arrivals.read()
	}
	trace := r.result(time.Now(), neighbors(r.isServer))
	trace.Truncated = trace.Truncated || !flows.drained || flows.tap.Overflowed()
	return trace, nil
}

// reader passes a limited number of a socket's packets to record.
type reader struct {
	tap       *packetsocket.Tap
	remaining int
	record    func(frame, time.Time)
	// drained means that the last read emptied the socket, which is still open.
	drained bool
	buffer  [snapLen]byte
}

func open(filter []bpf.Instruction, limit int, record func(frame, time.Time)) (*reader, error) {
	tap, err := packetsocket.OpenTap(filter)
	if err != nil {
		return nil, fmt.Errorf("opening a packet socket: %w", err)
	}
	return &reader{tap: tap, remaining: limit, record: record}, nil
}

func (r *reader) read() {
	now := time.Now()
	r.drained = false
	for range min(batchSize, r.remaining) {
		captured, ok, err := r.tap.Next(r.buffer[:])
		if !ok {
			r.drained = err == nil
			return
		}
		r.record(frame(captured), now)
		r.remaining--
		if r.remaining == 0 {
			r.close()
		}
	}
}

// close may be called again.
func (r *reader) close() { _ = r.tap.Close() }

// linkNames caches the names of interfaces. A node can have too many to list them.
type linkNames map[int]string

func (names linkNames) of(index int) string {
	if names[index] == "" {
		names[index] = fmt.Sprint("if", index)
		if link, err := netlink.LinkByIndex(index); err == nil {
			names[index] = link.Attrs().Name
		}
	}
	return names[index]
}

// neighbors maps MAC addresses to servers. A missing entry only leaves a next hop unnamed, so errors are ignored.
func neighbors(isServer func(netip.Addr) bool) map[ethernet.MAC]netip.Addr {
	entries, _ := netlink.NeighList(0, netlink.FAMILY_ALL)
	serverAt := map[ethernet.MAC]netip.Addr{}
	for i := range entries {
		addr, _ := netip.AddrFromSlice(entries[i].IP)
		mac, _ := ethernet.MACFrom(entries[i].HardwareAddr)
		if mac.IsUnicast() && isServer(addr.Unmap()) {
			serverAt[mac] = addr.Unmap()
		}
	}
	return serverAt
}
