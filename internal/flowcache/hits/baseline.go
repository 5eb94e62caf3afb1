package hits

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// baselineExpiry is how long a baseline outlasts the last reading of its series.
const baselineExpiry = time.Hour

// sum is the hits of a port or a server.
type sum struct {
	Received telemetry.Volume `json:"received"`
	Sent     telemetry.Volume `json:"sent"`
	rate     telemetry.Rate
}

// add adds one of several equal shares of an entry.
func (s *sum) add(e Entry, shares int) {
	share := telemetry.Volume{Packets: e.Volume.Packets / uint64(shares), Bytes: e.Volume.Bytes / uint64(shares)}
	if e.Reply {
		s.Sent = s.Sent.Plus(share)
		return
	}
	s.Received = s.Received.Plus(share)
	s.rate.Packets += e.Rate.Packets / float64(shares)
	s.rate.Bytes += e.Rate.Bytes / float64(shares)
}

// baseline restarts the hits of a series together with the kernel's counter, which IPVS resets whenever a
// server returns. Prometheus would otherwise see a small decrease, and count all earlier hits again.
type baseline struct {
	// Kernel and Last are from the previous reading, at the time Seen.
	Kernel uint64    `json:"kernel"`
	Last   sum       `json:"last"`
	Seen   time.Time `json:"seen"`
	// Start is the hits that precede the kernel's counter.
	Start sum `json:"start"`
}

// apply adds hits to the kernel's traffic, and returns the next baseline.
func (b baseline) apply(traffic *telemetry.Traffic, hits sum, now time.Time) baseline {
	next := baseline{Kernel: traffic.Received.Packets, Last: hits, Seen: now, Start: b.Start}
	switch {
	case hits.Received.Packets < b.Last.Received.Packets:
		next.Start = sum{}
	case next.Kernel < b.Kernel:
		next.Start = b.Last
	}
	traffic.Cached = new(hits.Received.Minus(next.Start.Received))
	traffic.Received = traffic.Received.Plus(*traffic.Cached)
	if traffic.Sent != nil {
		traffic.Sent = new(traffic.Sent.Plus(hits.Sent.Minus(next.Start.Sent)))
	}
	if traffic.Rate != nil {
		hits.rate.CachedPackets = hits.rate.Packets
		traffic.Rate = new(traffic.Rate.Plus(hits.rate))
	}
	return next
}
