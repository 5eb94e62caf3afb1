package programmer

import (
	"context"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// tableBackoff multiplies the time to read the IPVS table to get the pause before the next read.
	tableBackoff = 200
	// maxRechecks bounds the VIPs that one read queues. A larger change is left to the full audit.
	maxRechecks = 100
)

// serviceAudit is the cheap part of an audit, which reads only the IPVS table.
type serviceAudit struct {
	table ServiceTable
	// requested is nil without a table.
	requested wakeup.Signal

	nextRead time.Time
	reads    wakeup.Pacer
	// previous and older are the results of the last two reads.
	previous, older map[netstate.Key]uint64
}

func newServiceAudit(table ServiceTable) serviceAudit {
	if table == nil {
		return serviceAudit{}
	}
	return serviceAudit{table: table, requested: wakeup.NewSignal(), reads: wakeup.Pacer{DiscountFirst: true, Steady: true}}
}

// AuditServices reconciles the VIPs whose IPVS services have changed. It never blocks.
func (w *Worker) AuditServices() { w.services.requested.Notify() }

// suspects returns the keys that have changed. It returns each once more after the next read, in case
// the same change has been made again. The full audit reports errors.
func (a *serviceAudit) suspects(ctx context.Context) []netstate.Key {
	start := time.Now()
	if start.Before(a.nextRead) {
		return nil
	}
	current, err := a.table.Digests(ctx)
	if err != nil {
		return nil
	}
	a.nextRead = start.Add(a.reads.Pause(tableBackoff, time.Since(start)))
	keys := slices.Concat(differingKeys(a.previous, current), differingKeys(a.older, a.previous))
	a.older = a.previous
	a.previous = current
	return keys[:min(len(keys), maxRechecks)]
}

// differingKeys returns the keys that were added, changed or removed.
func differingKeys(before, after map[netstate.Key]uint64) (keys []netstate.Key) {
	for key, digest := range after {
		if before[key] != digest {
			keys = append(keys, key)
		}
	}
	for key := range before {
		if _, stays := after[key]; !stays {
			keys = append(keys, key)
		}
	}
	return keys
}
