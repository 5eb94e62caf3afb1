package programmer

import (
	"context"
	"time"
)

const reschedulingRetryInterval = time.Second

// syncRescheduling lets new connections leave a silent node while it keeps its open ones. A client whose SYN went to
// that node before the check failed has a connection entry, which its retransmissions would otherwise follow.
func (w *Worker) syncRescheduling(ctx context.Context) error {
	needed := w.Store.exists(hasSilentNode)
	if !needed && !w.reschedules {
		return nil
	}
	err := w.kernel.SetRescheduling(ctx, needed)
	w.reschedules = needed || err != nil
	return err
}
