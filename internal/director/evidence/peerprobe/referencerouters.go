package peerprobe

import (
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

// maxRouters is how many routers accompany the probe of a director.
const maxRouters = 3

// A switch can cut a director off together with other reference hosts. Only a router shows on which side the
// clients are, so a silent router is never forgotten.

// routers returns the routers among the reference hosts, those that have answered last first.
func (p *Prober) routers() []reference {
	p.mu.Lock()
	defer p.mu.Unlock()
	routers := slices.DeleteFunc(slices.Clone(p.references), func(r reference) bool { return !r.isRouter })
	slices.SortStableFunc(routers, func(a, b reference) int { return b.answeredAt.Compare(a.answeredAt) })
	return routers[:min(len(routers), maxRouters)]
}

func addressesOf(hosts []reference) (addrs []netip.Addr) {
	for _, host := range hosts {
		addrs = append(addrs, host.addr)
	}
	return addrs
}

// anyHasAnswered takes the result of Prober.routers.
func anyHasAnswered(routers []reference) bool {
	return len(routers) > 0 && !routers[0].answeredAt.IsZero()
}

// assessRouters takes the result of Prober.routers from before the probe.
func assessRouters(routers []reference, found neighbor.Result) election.Routers {
	switch {
	case len(routers) == 0:
		return election.NoRouter
	case countAnswered(found, addressesOf(routers)) > 0:
		return election.RouterReplied
	case !anyHasAnswered(routers):
		return election.RoutersUnheard
	default:
		return election.RoutersSilent
	}
}

// RoutersSilent reports whether the routers have answered before, but missed the last two routine probes.
func (p *Prober) RoutersSilent() bool {
	routers := p.routers()
	return anyHasAnswered(routers) && time.Since(routers[0].answeredAt) > 2*maxReferenceInterval+time.Second
}
