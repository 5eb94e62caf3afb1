package programmer

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// translation covers both the plan and the kernel, so that the guard knows a real server before its
// first connection and until its last one has drained.
func (e *entry) translation() *netstate.Translation {
	if t := netstate.MergeTranslations(e.desired.Translation(), e.outcome.State.Translation()); !t.Empty() {
		return &t
	}
	return nil
}

func sameTranslation(a, b *netstate.Translation) bool {
	return a == b || a != nil && b != nil && a.Equal(*b)
}

// takeTranslation returns the union over all keys, if it may have changed since the last call. It
// waits until each key in the kernel has a plan, because a partial union would interrupt the others.
func (s *Store) takeTranslation() (_ netstate.Translation, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.index.translationTaken || s.index.any(isAdopted) {
		return netstate.Translation{}, false
	}
	s.index.translationTaken = true
	var all []netstate.Translation
	for key := range s.index.with[hasTranslation].keys {
		all = append(all, *s.entries[key].indexed.translation)
	}
	return netstate.MergeTranslations(all...), true
}

// syncTranslation passes a changed union to the kernel. After an error, the next call tries again.
func (w *Worker) syncTranslation(ctx context.Context) error {
	union, changed := w.Store.takeTranslation()
	if !changed {
		return nil
	}
	err := w.kernel.SetTranslation(ctx, union)
	if err != nil {
		w.Store.mu.Lock()
		defer w.Store.mu.Unlock()
		w.Store.index.translationTaken = false
	}
	return err
}

// checkTranslated fails the NAT services that the node cannot forward. They stay in the kernel, so
// they work as soon as the cause is gone.
func (r *reconciler) checkTranslated(ctx context.Context, jobs []*job, guardErr error) {
	results := map[netip.Addr]error{}
	for _, j := range jobs {
		if j.entry.indexed.translation == nil || j.entry.phase != planned || j.blocked != nil || j.aborted {
			continue
		}
		failed := map[netstate.ServiceKey]bool{}
		for _, key := range j.entry.desired.Translated() {
			if _, checked := results[key.Addr]; !checked {
				results[key.Addr] = cmp.Or(guardErr, r.kernel.CheckForwarding(ctx, key.Addr))
			}
			if err := results[key.Addr]; err != nil && !failed[key.Service] {
				failed[key.Service] = true
				j.progress.Failed(netstate.ServiceChange{Verb: netstate.Set, Entry: key.Service}, err)
			}
		}
	}
}

// TranslatedPlans returns the plans that have a gateway or use NAT.
func (s *Store) TranslatedPlans() (plans []plan.Desired) {
	s.each(hasTranslation, func(_ netstate.Key, e *entry) {
		if e.phase == planned {
			plans = append(plans, e.desired)
		}
	})
	return plans
}

// PlansTo returns the plans whose packets leave IPVS with a destination address: the plan of that
// VIP, or those that translate to that real server.
func (s *Store) PlansTo(addr netip.Addr) (plans []plan.Desired) {
	if desired, found := s.Plan(netstate.Key{Addr: addr}); found {
		return []plan.Desired{desired}
	}
	s.each(hasTranslation, func(_ netstate.Key, e *entry) {
		if e.phase == planned && slices.Contains(e.indexed.translation.Servers, addr) {
			plans = append(plans, e.desired)
		}
	})
	return plans
}
