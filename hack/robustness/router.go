package robustness

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// routerBound is for the next probe to show that the router has returned.
	routerBound = 2 * time.Second
	// refreshInterval is the default time between two periodic announcements.
	refreshInterval = time.Minute
)

// WithRouterCuts disconnects the router together with about half of the directors that lose their link or power, as a
// switch does that both use. Either may return first. It leaves the other events as they are on the rig, and adds none
// if the seed's site has no gateway, because no director could notice the router's return there.
func (s Schedule) WithRouterCuts(seed uint64) Schedule {
	if SiteOf(seed).Has(NoGateway) {
		return s
	}
	random := rand.New(rand.NewPCG(seed, 2))
	var all Schedule
	for _, e := range s {
		all = append(all, e)
		if !e.is(PowerCut, Unplug, Disconnect) || !e.hits(Directors...) || random.IntN(2) == 0 {
			continue
		}
		cut := Event{At: e.At, For: seconds(random, 4, 20), Kind: Disconnect, Hosts: []string{Router}}
		overlaps := func(other Event) bool { return period{other.At, other.end()}.overlaps(period{cut.At, cut.end()}) }
		isCut := slices.ContainsFunc(all, func(other Event) bool { return other.hits(Router) && overlaps(other) })
		overlapping := slices.DeleteFunc(slices.Clone(s), func(other Event) bool { return !overlaps(other) })
		if !isCut && len(overlapping) < MaxOverlap {
			all = append(all, cut)
		}
	}
	return all
}

func cutsRouter(r Record) bool { return r.hits(Router) }

// missesRouter reports whether no router can answer the directors at some time in a period.
func (m *model) missesRouter(p period) bool { return m.noRouter || m.during(p, cutsRouter) }

// routerOutages returns the periods in which the router is cut off, or may not yet know of a takeover that it has missed.
func (m *model) routerOutages() (all periods) {
	for _, r := range m.records {
		switch {
		case !cutsRouter(r):
		case m.noRouter: // No director probes it.
			all = append(all, period{r.Began, m.deadline(r.Undone, refreshInterval, m.hasDirector)})
		default:
			all = append(all, period{r.Began, m.deadline(r.Undone, routerBound, m.hasDirector)})
		}
	}
	return all
}

// checkRouter reports each time that the router keeps sending to another director than the only announcer.
func (m *model) checkRouter(report *Report) {
	misled := func(t time.Duration) bool {
		serving, entry := m.serving(t), m.observed(t).RouterEntry
		// The router still receives the announcements of a director that receives nothing.
		deaf := m.during(at(t), func(r Record) bool { return r.is(LoseInbound) && r.hits(entry) })
		wrong := len(serving) == 1 && serving[0] != entry
		return t >= m.start && wrong && !deaf && m.linked(Router, t)
	}
	for _, p := range m.when(misled) {
		if length := p.to - p.from; length > observableBound {
			entry, announcer := m.observed(p.from).RouterEntry, m.serving(p.from)[0]
			report.add(length > m.correctionTime(p.from), finding(p.from, "the router sent to %s for %s, although %s announced", entry, length, announcer))
		}
	}
}

// correctionTime returns the bound for an entry of the router that is wrong from a time on.
func (m *model) correctionTime(from time.Duration) time.Duration {
	routerReturned := m.during(period{from - routerBound, from}, cutsRouter)
	allPresent := !slices.ContainsFunc(Directors, func(host string) bool { return !m.linked(host, from) })
	switch {
	case routerReturned && (m.noRouter || allPresent):
		return refreshInterval // No director probes the router.
	case m.noRouter:
		return electionBound // No probe shows that the clients are back.
	default:
		return routerBound
	}
}
