package peerhealth

import (
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// differenceGrace is how long tables may differ, because directors apply a change at different times.
const differenceGrace = 10 * time.Second

// differences holds since when the table of each service has differed from its leader's.
type differences map[gossip.Service]time.Time

// next compares this director's tables with the leaders' reports.
func (d differences) next(own []gossip.HealthReport, leaders map[gossip.Service]report, now time.Time) differences {
	next := differences{}
	for _, r := range own {
		if theirs := leaders[r.Service]; theirs.Table != 0 && !theirs.inherited && theirs.Table != r.Table {
			next[r.Service] = d[r.Service]
			if next[r.Service].IsZero() {
				next[r.Service] = now
			}
		}
	}
	return next
}

// lasting returns the sorted VIPs whose tables have differed for differenceGrace.
func (d differences) lasting(now time.Time) (vips []netip.Addr) {
	for service, since := range d {
		if now.Sub(since) >= differenceGrace {
			vips = append(vips, service.VIP)
		}
	}
	slices.SortFunc(vips, netip.Addr.Compare)
	return slices.Compact(vips)
}
