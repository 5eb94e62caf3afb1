package programmer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ErrSourceRangesNotEnforced means that a service is closed to all clients, because the guard
// cannot enforce its sourceRanges.
var ErrSourceRangesNotEnforced = errors.New("sourceRanges or deniedSources cannot be enforced, so the port is closed to all clients")

// errGuardLacksRanges is the cause if no operation has failed.
var errGuardLacksRanges = errors.New("the guard does not contain the ranges yet")

func notEnforced(cause error) error { return fmt.Errorf("%w: %w", ErrSourceRangesNotEnforced, cause) }

// withheld maps the unmarked keys of services that must not be forwarded to the reason.
type withheld map[netstate.ServiceKey]error

// serviceOf returns the unmarked key of a guard entry's port.
func serviceOf(k netstate.GuardKey) netstate.ServiceKey {
	return netstate.ServiceKey{Key: netstate.Key{Addr: k.VIP}, Protocol: k.Protocol, Port: k.Port}
}

// anyProxied reports whether the state leaves one of the services to the cluster's proxy.
func (w withheld) anyProxied(s netstate.State) bool {
	for k := range s.Guard {
		if k.Proxied && w[serviceOf(k)] != nil {
			return true
		}
	}
	return false
}

// removeServices deletes the IPVS services and their destinations from the state.
func (w withheld) removeServices(s netstate.State) {
	maps.DeleteFunc(s.Services, func(k netstate.ServiceKey, _ netstate.Service) bool { return w[k.Unmarked()] != nil })
	maps.DeleteFunc(s.Destinations, func(k netstate.DestinationKey, _ netstate.Destination) bool { return w[k.Service.Unmarked()] != nil })
}

// addRest adds the state's other services, which are removed together with their VIP.
func (w withheld) addRest(s netstate.State) {
	err := fmt.Errorf("another port of the VIP uses the cluster's service proxy: %w", w.first())
	for k := range s.Services {
		w[k.Unmarked()] = cmp.Or(w[k.Unmarked()], err)
	}
}

// first returns the reason of the service with the lowest port. The set must not be empty.
func (w withheld) first() error {
	return w[slices.MinFunc(slices.Collect(maps.Keys(w)), func(a, b netstate.ServiceKey) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol))
	})]
}

// withdraws reports whether the VIP was removed because of the services. It must not be announced then.
func (w withheld) withdraws(s netstate.State) bool { return len(w) > 0 && len(s.Addresses) == 0 }

// reportIn adds the services to the outcome's refused services.
func (w withheld) reportIn(o Outcome) Outcome {
	if len(w) == 0 {
		return o
	}
	// An error of the whole VIP must not become an error of single services.
	if o.Err != nil && len(o.ServiceErrors) == 0 {
		if first := w.first(); errors.Is(first, o.Err) {
			o.Err = first
		} else {
			o.Err = errors.Join(first, o.Err)
		}
		return o
	}
	refused := map[netstate.ServiceKey]error{}
	maps.Copy(refused, o.ServiceErrors)
	maps.Copy(refused, w)
	o.Programmed = false
	o.Err = w.first()
	o.ServiceErrors = refused
	return o
}

// refusalsFirst gives the guard changes for sourceRanges their own first stage if they share it with
// a change that opens the same service. The service then stays closed if the kernel rejects the ranges.
func refusalsFirst(stages [][]netstate.Op) [][]netstate.Op {
	if len(stages) == 0 {
		return stages
	}
	var refusals, rest []netstate.Op
	restricted, opened := map[netstate.ServiceKey]bool{}, map[netstate.ServiceKey]bool{}
	for _, op := range stages[0] {
		change, isGuard := op.(netstate.GuardChange)
		if isGuard && change.Entry.Refused != "" {
			refusals, restricted[serviceOf(change.Entry)] = append(refusals, op), true
			continue
		}
		if isGuard && change.Verb == netstate.Del && change.Entry.EndPort != 0 {
			refusals = append(refusals, op) // A port range must not outlast its source ranges.
			continue
		}
		if isGuard && change.Verb != netstate.Del {
			opened[serviceOf(change.Entry)] = true
		}
		rest = append(rest, op)
	}
	for service := range restricted {
		if opened[service] {
			return append([][]netstate.Op{refusals, rest}, stages[1:]...)
		}
	}
	return stages
}

// failClosed closes the job's services whose sourceRanges the kernel does not enforce after the
// reconcile, whatever the cause. It also runs while the worker is blocked, since a broken guard is
// one reason for blocking.
func (r *reconciler) failClosed(ctx context.Context, j *job) {
	if j.entry.phase != planned && j.entry.phase != leaving || ctx.Err() != nil || !restricts(j.entry.desired.State) {
		return
	}
	state := &j.progress.State
	cause := cmp.Or(j.progress.Err(), j.unconfirmed, errGuardLacksRanges)
	switch {
	case j.blocked != nil:
		if j.limits == nil {
			return // The process has just started, and is about to repair the guard.
		}
		observations, errs := r.kernel.ObserveAll(ctx, []netstate.Key{j.key})
		if errs[0] == nil {
			*state = observations[0].State
		}
		cause = j.blocked
	case j.aborted:
		state, cause = &j.entry.outcome.State, j.entry.outcome.Err
	}
	open := unenforced(j.entry.desired.State, *state, j.progress.Refused(), cause)
	if len(open) == 0 {
		return
	}
	*state = state.Clone()
	r.close(ctx, state, open, open.anyProxied(j.entry.desired.State))
	maps.Copy(open, j.withheld)
	j.withheld = open
}

// restricts reports whether the state refuses any client.
func restricts(s netstate.State) bool {
	for k := range s.Guard {
		if k.Refused != "" {
			return true
		}
	}
	return false
}

// unenforced returns the services for which the kernel lacks a range of refused clients. The reason is
// the service's own failure, or else cause.
func unenforced(want, have netstate.State, failures map[netstate.ServiceKey]error, cause error) withheld {
	services := withheld{}
	for k := range want.Guard {
		service := serviceOf(k)
		if _, enforced := have.Guard[k]; k.Refused != "" && !enforced && services[service] == nil {
			services[service] = notEnforced(cmp.Or(failures[service], cause))
		}
	}
	for k := range want.Guard {
		if err := services[serviceOf(k)]; err != nil && k.IsExtraPort() {
			services[netstate.ServiceKey{Key: netstate.Key{Addr: k.VIP}, Protocol: k.For.Protocol, Port: k.For.Number}] = err
		}
	}
	return services
}

// close stops the services, and updates the state. The guard drops their packets if it can, which
// lets open connections survive a short failure. Otherwise the IPVS services are deleted, and the VIP
// too if the cluster's proxy would take the packets.
func (r *reconciler) close(ctx context.Context, state *netstate.State, services withheld, proxied bool) {
	closed, drops := state.Clone(), false
	maps.DeleteFunc(closed.Guard, func(k netstate.GuardKey, _ netstate.Present) bool {
		drops = drops || k == netstate.GuardKey{VIP: k.VIP}
		return services[serviceOf(k)] != nil && k.Refused == "" && (!k.Marked || k.IsExtraPort())
	})
	if drops && r.change(ctx, state, closed) {
		return
	}
	closed = state.Clone()
	services.removeServices(closed)
	// A guard that does not yet leave the port to the proxy keeps its packets untracked.
	if services.anyProxied(*state) || proxied && !drops {
		closed.Addresses = nil
		closed.Services = nil
		closed.Destinations = nil
	}
	r.change(ctx, state, closed)
}

// change applies the difference between the state and want, updates the state, and reports whether
// all operations succeeded.
func (r *reconciler) change(ctx context.Context, state *netstate.State, want netstate.State) bool {
	ops := netstate.Diff(*state, want)
	if len(ops) == 0 {
		return true
	}
	var failure error
	for i, err := range r.kernel.ApplyAll(ctx, ops) {
		r.metrics.operation(ops[i], err)
		failure = cmp.Or(failure, err)
		if err == nil {
			state.Apply(ops[i])
		}
	}
	r.log.Warn("Closing services whose sourceRanges are not enforced", "vip", ops[0].Key(), "operations", len(ops), "error", failure)
	return failure == nil
}
