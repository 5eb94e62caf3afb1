package capture

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Limits of one Trace.
const (
	maxFlows = 64
	// maxCounters applies to each flow.
	maxCounters    = 128
	maxResolutions = 32
	maxOthers      = 32
)

// frame is packetsocket.Captured, which exists only on Linux.
type frame struct {
	Frame                        []byte
	HeaderLen, Length, Interface int
	Outgoing, OtherHost          bool
}

// recorder counts the packets of one trace. It does no I/O.
type recorder struct {
	query telemetry.TraceQuery
	// servers is sorted.
	servers []netip.Addr
	// linkName returns the name of an interface.
	linkName func(index int) string

	flows []*flow
	trace telemetry.Trace
}

type flow struct {
	client      netip.AddrPort
	first, last time.Time
	counters    []*counter
	upload      upload
}

type counter struct {
	// key has no counts.
	key telemetry.Packets
	// nextHop is set for packets that were forwarded unchanged.
	nextHop         ethernet.MAC
	count, maxBytes int
	retransmissions retransmissions
}

func (r *recorder) isServer(addr netip.Addr) bool {
	_, found := slices.BinarySearchFunc(r.servers, addr, netip.Addr.Compare)
	return found
}

func (r *recorder) target() netip.AddrPort {
	return netip.AddrPortFrom(r.query.Target.VIP, r.query.Target.Port)
}

// addArrival takes a packet of arrivalFilter.
func (r *recorder) addArrival(f frame, _ time.Time) {
	p, ok := decode(f.Frame[f.HeaderLen:], f.Length)
	isOther := ok && p.to == r.target() && !r.query.Selects(p.from)
	if isOther && len(r.trace.Others) < maxOthers && !slices.Contains(r.trace.Others, p.from) {
		r.trace.Others = append(r.trace.Others, p.from)
	}
}

// add takes a packet of flowFilter.
func (r *recorder) add(f frame, now time.Time) {
	p, ok := decode(f.Frame[f.HeaderLen:], f.Length)
	if !ok {
		r.addResolution(f)
		return
	}
	flow, key := r.classify(p, now)
	if flow == nil {
		return
	}
	key.Kind = p.kind
	key.Interface = r.linkName(f.Interface)
	key.Outgoing = f.Outgoing
	key.OtherHost = f.OtherHost
	key.Tunneled = p.tunnelEnd.IsValid()
	key.Sender = p.sender
	var nextHop ethernet.MAC
	switch forVIP := !key.ToClient && !key.Translated; {
	case forVIP && f.Outgoing && key.Tunneled:
		key.Server = p.tunnelEnd
	case forVIP && f.Outgoing && f.HeaderLen == ethernet.HeaderLen:
		nextHop = ethernet.MAC(f.Frame)
	case forVIP && !f.Outgoing && p.isSegment:
		flow.upload.arrived(p, f.Interface, now)
	}
	flow.last = now
	if !flow.count(p, key, nextHop) {
		r.trace.Truncated = true
	}
}

// classify returns a packet's flow, or nil. Only a packet with the VIP starts a flow, so the client's other
// traffic with a server is never reported.
func (r *recorder) classify(p packet, now time.Time) (*flow, telemetry.Packets) {
	switch {
	case p.protocol != r.query.Target.Key().Protocol:
		return nil, telemetry.Packets{}
	case p.to == r.target():
		return r.start(p.from, now), telemetry.Packets{}
	case p.from == r.target():
		return r.start(p.to, now), telemetry.Packets{ToClient: true}
	case r.isServer(p.to.Addr()) && r.find(p.from) != nil:
		return r.find(p.from), telemetry.Packets{Translated: true, Server: p.to.Addr()}
	case r.isServer(p.from.Addr()):
		return r.find(p.to), telemetry.Packets{Translated: true, Server: p.from.Addr(), ToClient: true}
	default:
		return nil, telemetry.Packets{}
	}
}

func (r *recorder) find(client netip.AddrPort) *flow {
	if i := slices.IndexFunc(r.flows, func(f *flow) bool { return f.client == client }); i >= 0 {
		return r.flows[i]
	}
	return nil
}

// start returns a client's flow, which it creates if the query and the limit allow that.
func (r *recorder) start(client netip.AddrPort, now time.Time) *flow {
	if f := r.find(client); f != nil || !r.query.Selects(client) {
		return f
	}
	if len(r.flows) == maxFlows {
		r.trace.MoreFlows = true
		return nil
	}
	f := &flow{client: client, first: now}
	r.flows = append(r.flows, f)
	return f
}

// count reports whether the flow had room for the packet.
func (f *flow) count(p packet, key telemetry.Packets, nextHop ethernet.MAC) bool {
	i := slices.IndexFunc(f.counters, func(c *counter) bool { return c.key == key && c.nextHop == nextHop })
	if i < 0 {
		i = len(f.counters)
		if i == maxCounters {
			return false
		}
		f.counters = append(f.counters, &counter{key: key, nextHop: nextHop})
	}
	c := f.counters[i]
	c.count++
	c.maxBytes = max(c.maxBytes, p.length)
	isEstablished := p.kind == telemetry.ACK || p.kind == telemetry.Data
	if !p.isSegment || !isEstablished {
		return true
	}
	c.retransmissions.sent(p)
	for _, other := range f.counters {
		if other.key.ToClient != key.ToClient {
			other.retransmissions.acknowledged(p.ack)
		} else if !key.ToClient {
			other.retransmissions.answered(p.ack)
		}
	}
	return true
}

// requester returns the host that sent a request for the VIP, or to which a reply is addressed.
func requester(frame []byte, vip netip.Addr) (host netip.Addr, isReply, ok bool) {
	if p, err := ethernet.DecodeARP(frame); err == nil {
		if p.Op == ethernet.ARPReply {
			return p.TargetIP, true, p.SenderIP == vip
		}
		return p.SenderIP, false, p.TargetIP == vip
	}
	p, err := ethernet.DecodeNDP(frame)
	ok = err == nil && p.Target == vip
	if p.Kind == ethernet.NDPSolicitation {
		return p.From, false, ok
	}
	return p.To, true, ok
}

// addResolution omits announcements, probes, and the node's own requests.
func (r *recorder) addResolution(f frame) {
	host, isReply, ok := requester(f.Frame, r.query.Target.VIP)
	if !ok || isReply != f.Outgoing || f.OtherHost {
		return
	}
	if host == r.query.Target.VIP || host.IsUnspecified() || ethernet.HasProbeMark(f.Frame) {
		return
	}
	all := r.trace.Resolutions
	name := r.linkName(f.Interface)
	i := slices.IndexFunc(all, func(old telemetry.Resolution) bool { return old.From == host && old.Interface == name })
	switch {
	case i >= 0 && isReply:
		all[i].Replies++
	case i >= 0:
		all[i].Requests++
	case !isReply && len(all) < maxResolutions:
		r.trace.Resolutions = append(all, telemetry.Resolution{From: host, Interface: name, Requests: 1})
	}
}

// result returns the Trace. serverAt maps the MAC addresses of servers and nodes to their addresses.
func (r *recorder) result(end time.Time, serverAt map[ethernet.MAC]netip.Addr) telemetry.Trace {
	trace := r.trace
	for _, f := range r.flows {
		flow := telemetry.Flow{Client: f.client, Age: end.Sub(f.first), Idle: end.Sub(f.last), MissingBytes: f.upload.missingBytes(end)}
		for _, c := range f.counters {
			packets := c.key
			packets.Server = cmp.Or(packets.Server, serverAt[c.nextHop])
			packets.Count = c.count
			packets.MaxBytes = c.maxBytes
			packets.StalledBytes = c.retransmissions.stalledBytes()
			flow.Packets = append(flow.Packets, packets)
		}
		trace.Flows = append(trace.Flows, flow)
	}
	return trace
}
