package robustness

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// AddDelay is the time from the start of a separation to the creation of the service Added.
	AddDelay = 4 * time.Second
	// addedBound is for that service's health checks and its first announcement.
	addedBound = 10 * time.Second
)

// Separates reports whether the event cuts off its hosts as a group.
func (e Event) Separates() bool { return e.is(FailSwitch, FailUplink) }

// drawGroup returns one director, or sometimes two, and one worker. So both sides have a pod.
func drawGroup(random *rand.Rand) []string {
	order := random.Perm(len(Directors))
	group := []string{Directors[order[0]], Workers[random.IntN(len(Workers))]}
	if random.IntN(4) == 0 {
		group = append(group, Directors[order[1]])
	}
	slices.Sort(group)
	return group
}

// separationEnd returns until when a separation may make requests fail.
func (m *model) separationEnd(r Record, s Service) time.Duration {
	if m.missesRouter(period{r.Began, r.Undone}) {
		return m.deadline(r.Undone, electionBound, m.hasDirector) // Nothing shows the directors where the clients are.
	}
	var bound time.Duration
	for _, host := range r.Hosts {
		bound = max(bound, detectionBound(Event{Kind: Disconnect, Hosts: []string{host}}, s))
	}
	if r.hitsSeveralDirectors() {
		bound = max(bound, electionBound)
	}
	end := m.deadline(r.Applied, max(bound, m.hindrance(r, bound)), m.hasDirector)
	if s != Added {
		return end
	}
	return max(end, m.deadline(r.Applied+AddDelay, addedBound, func(t time.Duration) bool { return m.canAddVIP(r, t) }))
}

// restartedWhileCutOff reports whether a director is cut off, and has restarted together with all others meanwhile. No host
// has ever answered it, and the others have never heard it. Without a router, that is like a separation.
func (m *model) restartedWhileCutOff(t time.Duration) bool {
	return m.during(at(t), func(cut Record) bool {
		return cut.is(Disconnect, LoseInbound, LoseOutbound) && m.during(period{cut.Began, t}, func(r Record) bool {
			restarts := r.is(Kill, CrashLoop) && r.Stops(Director)
			return restarts && r.hits(cut.Hosts...) && r.sparedDirectors() == 0
		})
	})
}

func (e Event) hitsSeveralDirectors() bool { return len(Directors)-e.sparedDirectors() > 1 }

func (e Event) sparedDirectors() int {
	return len(slices.DeleteFunc(slices.Clone(Directors), func(host string) bool { return e.hits(host) }))
}

// canAddVIP reports whether nothing but a separation keeps the directors on the router's side from learning of a VIP.
func (m *model) canAddVIP(separation Record, t time.Duration) bool {
	isOther := func(r Record) bool { return r.Began != separation.Began }
	lacksAPI := m.during(period{t - reconnectBound, t}, func(r Record) bool { return isOther(r) && r.impairsAPI() })
	disturbed := m.during(at(t), func(r Record) bool { return isOther(r) && disturbsDirector(r) })
	return !lacksAPI && !disturbed
}
