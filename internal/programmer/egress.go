package programmer

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const egressRetryInterval = 5 * time.Second

// egressState is what the worker knows about the kernel's source ports.
type egressState struct {
	// inherited are those of an earlier process, once read is set.
	inherited []netstate.EgressReturn
	read      bool
	// written is the last list that the kernel has accepted, or nil.
	written *[]netstate.EgressReturn
}

// syncEgress passes the source ports of all keys to the kernel, if they have changed. A key without a plan keeps its own.
func (w *Worker) syncEgress(ctx context.Context) error {
	state := &w.egress
	if !state.read {
		inherited, err := w.kernel.Egress(ctx)
		if err != nil {
			return err
		}
		*state = egressState{inherited: inherited, read: true}
		if len(inherited) == 0 {
			state.written = &inherited // A pool without egress needs no write.
		}
	}
	// Each write replaces the ranges of all VIPs, but their plans arrive one by one after a restart. The previous
	// process's ranges are included until then, or the replies to those VIPs would be dropped.
	state.inherited = slices.DeleteFunc(state.inherited, func(r netstate.EgressReturn) bool { return !w.Store.awaitsPlan(r.VIP) })
	returns := slices.Concat(state.inherited, w.plannedEgress(state.inherited))
	if state.written != nil && slices.Equal(*state.written, returns) {
		return nil
	}
	state.written = nil
	if err := w.kernel.SetEgress(ctx, returns); err != nil {
		return err
	}
	state.written = &returns
	return nil
}

// plannedEgress omits the VIPs of inherited, whose plan may have arrived just now. The kernel rejects overlapping ranges.
func (w *Worker) plannedEgress(inherited []netstate.EgressReturn) (returns []netstate.EgressReturn) {
	var plans []plan.Stored
	w.Store.each(hasEgress, func(key netstate.Key, e *entry) {
		if !slices.ContainsFunc(inherited, func(r netstate.EgressReturn) bool { return r.VIP == key.Addr }) {
			plans = append(plans, e.desired.Stored)
		}
	})
	for i := range plans {
		for _, r := range plans[i].Egress {
			// A node without its rules would route each reply back to the VIP.
			if w.reconciler.status(plans[i].DeliveryProbe(r.Delivery)) != health.Down {
				returns = append(returns, r)
			}
		}
	}
	return returns
}

func (s *Store) awaitsPlan(vip netip.Addr) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entries[netstate.Key{Addr: vip}]
	return e != nil && e.phase == adopted
}
