package programmer

import (
	"errors"
	"fmt"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ErrDirectorsUnknown says that no service can be marked yet: the guard has to
// tell what other directors send from what clients do, and not all of them have
// told their MAC addresses.
var ErrDirectorsUnknown = errors.New("the MAC addresses of the pool's directors are not known yet")

// HasMarked says whether any service that is planned is a marked one.
func (w *Worker) HasMarked() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tally.any(hasMarked)
}

// DirectorsKnown says whether the guard knows the MAC addresses of the pool's other
// directors. Until it does no marked service is added; those that are there are kept
// as planned. The keys that waited for it are worked on, and no others: directors come and go
// at takeovers, when there is more urgent work.
func (w *Worker) DirectorsKnown(known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.directorsKnown
	w.directorsKnown = known
	if !known || before {
		return
	}
	for key, e := range w.entries {
		if errors.Is(e.outcome.Err, ErrDirectorsUnknown) {
			w.queue.Add(key)
		}
	}
}

// waits says that a pass ended without what it needs, which is no refusal of the
// kernel: the key is queued again when it is there.
func waits(err error) bool {
	return errors.Is(err, ErrUnconfirmed) || errors.Is(err, ErrDirectorsUnknown)
}

// awaitsDirectors returns ErrDirectorsUnknown if a marked service would be added
// before the directors are known.
func (w *Worker) awaitsDirectors(have, want netstate.State) error {
	w.mu.Lock()
	known := w.directorsKnown
	w.mu.Unlock()
	if known {
		return nil
	}
	for service := range want.Services {
		if _, there := have.Services[service]; service.Marked && !there {
			return fmt.Errorf("adding %s: %w", service, ErrDirectorsUnknown)
		}
	}
	return nil
}
