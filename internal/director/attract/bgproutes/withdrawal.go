package bgproutes

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const (
	// withdrawDelay bridges the gap between one server and its replacement.
	withdrawDelay = 2 * time.Second
	// A route that is withdrawn again within stableTime of its return must then be usable for minHold. Each
	// further withdrawal doubles that, up to maxHold.
	minHold, maxHold = 10 * time.Second, 160 * time.Second
	stableTime       = 10 * time.Minute
)

// availability damps the route of one VIP. The zero value is for a VIP that has not been observed.
type availability struct {
	usable, advertised bool
	// changedAt is when usable last changed, and returnedAt when a withdrawal last ended.
	changedAt, returnedAt time.Time
	withdrawnBefore       bool
	hold                  time.Duration
}

// observe returns the next state.
func (a availability) observe(usable bool, now time.Time) availability {
	if usable != a.usable {
		a.usable = usable
		a.changedAt = now
	}
	switch lasted := now.Sub(a.changedAt); {
	case !a.pending():
	case usable && lasted >= a.hold:
		a.advertised = true
		if a.withdrawnBefore {
			a.returnedAt = now
		}
	case !usable && lasted >= withdrawDelay:
		a.advertised = false
		a.withdrawnBefore = true
		a.hold = min(max(2*a.hold, minHold), maxHold)
		if now.Sub(a.returnedAt) > stableTime {
			a.hold = 0
		}
	}
	return a
}

// pending reports whether time alone will change the state.
func (a availability) pending() bool { return a.usable != a.advertised }

// serves reports whether the kernel sends the new connections of any port somewhere. It depends neither on
// the API server nor on this process's health results, because unchecked servers keep their weights.
func serves(desired plan.Desired, kernel netstate.State) bool {
	for _, policy := range desired.Policies {
		if policy.Proxied && !policy.NoEndpoints {
			return true
		}
	}
	for key, destination := range kernel.Destinations {
		// The destinations of kube-proxy in ipvs mode change without a notification, so they may be outdated.
		if destination.Weight > 0 && !desired.Policy(key.Service).Proxied {
			return true
		}
	}
	return false
}
