package overview

import (
	"iter"
	"maps"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/live"
)

type serverKey struct {
	target  live.Target
	address netip.AddrPort
}

// podTraffic yields the counters that agents have reported.
func (o *Overview) podTraffic() iter.Seq2[serverKey, *live.Traffic] {
	return func(yield func(serverKey, *live.Traffic) bool) {
		for i := range o.Ports {
			for _, server := range o.Ports[i].Servers {
				if server.Via.IsValid() && server.Traffic != nil && !yield(serverKey{o.Ports[i].Target, server.Address}, server.Traffic) {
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
	if earlier == nil || !o.Time.After(earlier.Time) {
		return
	}
	seconds, before := o.Time.Sub(earlier.Time).Seconds(), maps.Collect(earlier.podTraffic())
	for key, now := range o.podTraffic() {
		then := before[key]
		if then == nil || now.Connections < then.Connections || now.Received.Packets < then.Received.Packets || now.Received.Bytes < then.Received.Bytes {
			continue
		}
		now.Rate = &live.Rate{
			Connections: float64(now.Connections-then.Connections) / seconds,
			Packets:     float64(now.Received.Packets-then.Received.Packets) / seconds,
			Bytes:       float64(now.Received.Bytes-then.Received.Bytes) / seconds,
		}
	}
}
