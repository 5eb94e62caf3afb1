package robustness

import (
	"slices"
	"time"
)

const (
	// step is the resolution of the model.
	step = 50 * time.Millisecond
	// ControlInterval is the time between two control requests.
	ControlInterval = 200 * time.Millisecond
	// NeighborLifetime is how long hosts keep the MAC address of a VIP or gateway.
	NeighborLifetime = 7 * time.Second
	// slowControl is the delay of a control request that shows a starved emulator. Directors stop
	// announcing after a stall of 150 ms.
	slowControl = 150 * time.Millisecond
)

// period includes both ends.
type period struct{ from, to time.Duration }

func at(t time.Duration) period { return period{t, t} }

func (p period) overlaps(q period) bool { return p.from <= q.to && q.from <= p.to }

type periods []period

func (all periods) overlap(p period) bool { return slices.ContainsFunc(all, p.overlaps) }

// model derives the state of the site from the records of a run.
type model struct {
	start, length time.Duration
	records       []Record
	starved       periods
	observations  []Observation
	transitions   []Transition
	// noRouter is true if the nodes have no route through a router on the LAN.
	noRouter bool
}

func newModel(h History) *model {
	m := &model{start: h.Start, length: h.Length, records: h.Records, noRouter: h.Site.Has(NoGateway)}
	for _, control := range h.Controls {
		if control.Server == "" || control.Took > slowControl {
			m.starved = append(m.starved, period{control.Start - ControlInterval, control.Start + control.Took + ControlInterval})
		}
	}
	return m
}

// during reports whether a matching event is in progress at some time in p.
func (m *model) during(p period, matches func(Record) bool) bool {
	return slices.ContainsFunc(m.records, func(r Record) bool { return p.overlaps(period{r.Began, r.Recovered}) && matches(r) })
}

func (m *model) runs(program, host string, t time.Duration) bool {
	return !m.during(at(t), func(r Record) bool { return r.hits(host) && r.Stops(program) })
}

func (m *model) connected(host string, t time.Duration) bool {
	return !m.during(at(t), func(r Record) bool { return r.hits(host) && r.disconnects() })
}

// hasDirector reports whether some director could react to a fault.
func (m *model) hasDirector(t time.Duration) bool {
	return slices.ContainsFunc(Directors, func(host string) bool { return m.runs(Director, host, t) && m.connected(host, t) })
}

func (m *model) hasServer(s Service, t time.Duration) bool {
	if s.IsEgress() {
		return m.connected(s.Servers()[0], t) // The pod need not be ready.
	}
	return slices.ContainsFunc(s.Servers(), func(host string) bool {
		return m.connected(host, t) && !m.during(at(t), func(r Record) bool { return r.hits(host) && r.is(ServerDown) })
	})
}

// hasPath reports whether a working path exists. Directors' kernels forward without a process, but
// routers need a BGP session.
func (m *model) hasPath(s Service, t time.Duration) bool {
	return m.hasServer(s, t) && (!s.Routed() || m.hasDirector(t))
}

// hasAPI reports whether all programs have had time to reconnect to a fast API server.
func (m *model) hasAPI(t time.Duration) bool {
	return !m.during(period{t - reconnectBound, t}, func(r Record) bool { return r.impairsAPI() })
}

// deadline returns when able has held for bound since from, not counting times of starvation.
func (m *model) deadline(from, bound time.Duration, able func(time.Duration) bool) time.Duration {
	t := from
	for left := bound; left > 0 && t < m.length; t += step {
		switch {
		case !able(t):
			left = bound
		case !m.starved.overlap(at(t)):
			left -= step
		}
	}
	return t
}

// when returns the periods in which a condition holds.
func (m *model) when(holds func(time.Duration) bool) (all periods) {
	for t := time.Duration(0); t < m.length; t += step {
		last := len(all) - 1
		switch {
		case !holds(t):
		case last >= 0 && all[last].to == t:
			all[last].to += step
		default:
			all = append(all, period{t, t + step})
		}
	}
	return all
}

// share returns the part of the run that the periods cover.
func (m *model) share(all periods) float64 {
	var covered time.Duration
	for _, p := range m.when(func(t time.Duration) bool { return all.overlap(at(t)) }) {
		covered += p.to - p.from
	}
	return covered.Seconds() / m.length.Seconds()
}
