package director

import (
	"errors"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
)

// timeoutGrace is how long requests to the kernel may keep timing out before a node that
// forwards is considered unfit.
const timeoutGrace = time.Minute

// prepareFailures tracks consecutive failures to prepare the node.
type prepareFailures struct {
	// since is the time of the first one, or zero after a success.
	since time.Time
}

// tolerate records the result of an attempt and reports whether a failure may be retried without
// making the node unfit. The first one may. Timeouts may for timeoutGrace: they mean that the
// process lacks CPU while the kernel still forwards, and a handover would only move the load to the
// next director. That does not hold if kernel state was deleted and has yet to be restored.
func (f *prepareFailures) tolerate(err error, deleted bool, now time.Time) bool {
	switch {
	case err == nil:
		f.since = time.Time{}
		return false
	case f.since.IsZero():
		f.since = now
		return true
	}
	var netErr interface{ Timeout() bool }
	timedOut := errors.Is(err, kernel.ErrLostReply) || errors.As(err, &netErr) && netErr.Timeout()
	return timedOut && !deleted && now.Sub(f.since) < timeoutGrace
}
