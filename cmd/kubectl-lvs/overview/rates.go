package overview

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

type serverKey struct {
	target  telemetry.Target
	address netip.AddrPort
	node    string
}

// podTraffic yields the counters that agents have reported.
func (o *Overview) podTraffic() iter.Seq2[serverKey, *telemetry.Traffic] {
	return func(yield func(serverKey, *telemetry.Traffic) bool) {
		for i := range o.Ports {
			for _, server := range o.Ports[i].Servers {
				if server.Via.IsValid() && server.Traffic != nil && !yield(serverKey{o.Ports[i].Target, server.Address, server.Node}, server.Traffic) {
					return
				}
			}
		}
	}
}

// NeedsEarlier reports whether AddRates could add anything.
func (o *Overview) NeedsEarlier() bool {
	for range o.podTraffic() {
		return true
	}
	return false
}

// AddRates derives the rates of pods behind nodes from an earlier overview, which may be nil. A pod
// that is new, or whose counters were reset, gets no rate.
func (o *Overview) AddRates(earlier *Overview) {
	if earlier == nil {
		return
	}
	before := maps.Collect(earlier.podTraffic())
	for key, now := range o.podTraffic() {
		agent := cluster.Reporter{Component: cluster.Agent, Node: key.node}
		then, seconds := before[key], o.Responses[agent].Sub(earlier.Responses[agent]).Seconds()
		if then == nil || seconds <= 0 ||
			now.Connections < then.Connections || now.Received.Packets < then.Received.Packets || now.Received.Bytes < then.Received.Bytes {
			continue
		}
		now.Rate = &telemetry.Rate{
			Connections: float64(now.Connections-then.Connections) / seconds,
			Packets:     float64(now.Received.Packets-then.Received.Packets) / seconds,
			Bytes:       float64(now.Received.Bytes-then.Received.Bytes) / seconds,
		}
		if now.Cached != nil {
			now.Rate.CachedPackets = float64(now.Cached.Minus(*cmp.Or(then.Cached, &telemetry.Volume{})).Packets) / seconds
		}
	}
}

// rateSums adds up the directors' rates of one port, by server. The zero key is for the port itself.
// With BGP each director has a share, and after a takeover one moving average decays as another rises.
type rateSums map[netip.AddrPort]telemetry.Rate

func (r rateSums) add(port *telemetry.Port) {
	add := func(key netip.AddrPort, t *telemetry.Traffic) {
		if sum := r[key]; t != nil && t.Rate != nil {
			r[key] = sum.Plus(*t.Rate)
		}
	}
	add(netip.AddrPort{}, port.Traffic)
	for i := range port.Servers {
		add(port.Servers[i].Address, port.Servers[i].Traffic)
	}
}

// applyTo returns a copy of a port with the sums, except for the pods that agents count.
func (r rateSums) applyTo(port Port) Port {
	withSum := func(key netip.AddrPort, t *telemetry.Traffic) *telemetry.Traffic {
		if t != nil {
			t = new(*t)
			t.Rate = new(r[key])
		}
		return t
	}
	port.Traffic = withSum(netip.AddrPort{}, port.Traffic)
	port.Servers = slices.Clone(port.Servers)
	for i := range port.Servers {
		if server := &port.Servers[i]; !server.Via.IsValid() {
			server.Traffic = withSum(server.Address, server.Traffic)
		}
	}
	return port
}
