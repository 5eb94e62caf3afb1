package programmer

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// limits are the modules that the kernel lacks. Plans are the same for all directors of a pool,
// so each director reduces them to what its own kernel can do.
type limits struct {
	missing []kernel.ModuleMissing
}

// Limit sets the modules that the kernel lacks. If they have changed, every key is reconciled.
func (w *Worker) Limit(missing []kernel.ModuleMissing) {
	w.mu.Lock()
	var before []kernel.ModuleMissing
	if w.limits != nil {
		before = w.limits.missing
	}
	w.limits = &limits{missing}
	w.mu.Unlock()
	if !slices.Equal(before, missing) {
		w.Audit()
	}
}

// lacks returns the error for a module if it is missing, and nil otherwise.
func (l *limits) lacks(name string) error {
	for _, module := range l.missing {
		if module.Name == name {
			return module
		}
	}
	return nil
}

// apply returns the part of the desired state that the kernel can hold, and the services that it
// had to remove for that. It does not change want.
func (l *limits) apply(key netstate.Key, want netstate.State) (netstate.State, withheld) {
	if l == nil || len(l.missing) == 0 {
		return want, nil
	}
	want = want.Clone()
	if l.lacks(kernel.SchedulerModule(kernel.DefaultScheduler)) != nil && l.lacks(kernel.SchedulerModule(kernel.FallbackScheduler)) == nil {
		for k, service := range want.Services {
			if service.Scheduler == kernel.DefaultScheduler {
				service.Scheduler = kernel.FallbackScheduler
				want.Services[k] = service
			}
		}
	}
	removed := l.unsupported(key, want)
	proxied := removed.anyProxied(want)
	removed.removeServices(want)
	maps.DeleteFunc(want.Guard, func(k netstate.GuardKey, _ netstate.Present) bool { return removed[serviceOf(k)] != nil })
	if l.lacks(kernel.GuardModule) == nil {
		return want, removed
	}
	// Without the guard, the cluster's proxy takes its ports of any VIP that reaches the node. And
	// a VIP without services would expose nothing but the node's own ports.
	if proxied || len(removed) > 0 && len(want.Services) == 0 {
		removed.addRest(want)
		return netstate.New(), removed
	}
	clear(want.Guard)
	return want, removed
}

// unsupported returns the services that need a module which the kernel lacks.
func (l *limits) unsupported(key netstate.Key, want netstate.State) withheld {
	services := withheld{}
	noGuard := l.lacks(kernel.GuardModule)
	noRanges := noGuard
	if noRanges == nil {
		noRanges = l.lacks(kernel.SourceRangesModule)
	}
	for k := range want.Guard {
		switch service := serviceOf(k); {
		case k.Refused != "" && noRanges != nil:
			services[service] = notEnforced(noRanges)
		case k.Marked && noGuard != nil && services[service] == nil:
			services[service] = fmt.Errorf("%s needs firewall marks: %w", key, noGuard)
		}
	}
	return services
}
