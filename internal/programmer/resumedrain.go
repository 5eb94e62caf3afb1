package programmer

import (
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// bindTime is how long a resumed destination stays although it seems idle. The kernel counts its connections only
// after package staleflows has bound them, which can take a reading of the whole table.
const bindTime = 30 * time.Second

// resumedDrains holds the tunneled destinations that the kernel lacked during their drain. It is replaced, never modified.
type resumedDrains map[netstate.DestinationKey]resumedDrain

type resumedDrain struct{ resumedAt, end time.Time }

// ResumeDrain adds a tunneled server that has left its plan, at weight 0. It then drains like any other, until end at the latest.
// A director that has booted during a drain needs this to forward the server's connections.
func (w *Worker) ResumeDrain(service netstate.ServiceKey, server netip.Addr, end time.Time) {
	w.Store.resumeDrain(service, server, resumedDrain{time.Now(), end})
	w.enqueue(service.Key)
}

func (s *Store) resumeDrain(service netstate.ServiceKey, server netip.Addr, drain resumedDrain) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[service.Key]
	if e == nil {
		return
	}
	key := netstate.DestinationKey{Service: service, Addr: server}
	if !e.desired.Policy(service).SeveralPorts {
		key.Port = service.Port
	}
	all := resumedDrains{key: drain}
	for other, earlier := range e.resumed {
		if other != key && earlier.holds(drain.resumedAt) {
			all[other] = earlier
		}
	}
	e.resumed = all
}

func (d resumedDrain) holds(now time.Time) bool {
	return now.Before(d.end) && now.Sub(d.resumedAt) < bindTime
}

// addTo adds the destinations to the results of plan.Evaluate, whose next call continues their drain.
func (all resumedDrains) addTo(want netstate.State, memory plan.Memory, desired plan.Desired, now time.Time) {
	for key, drain := range all {
		_, stays := want.Services[key.Service]
		_, present := want.Destinations[key]
		if stays && !present && drain.holds(now) {
			want.Destinations[key] = netstate.Destination{Method: netstate.TUN}
			// The memory holds the start of each drain, but only the end of this one is known. The start is therefore
			// chosen so that the timeout expires then.
			memory.Draining[key] = drain.end.Add(-desired.Policy(key.Service).DrainTimeout)
		}
	}
}
