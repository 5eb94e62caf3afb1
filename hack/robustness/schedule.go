package robustness

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Schedule is a list of events in the order of their start.
type Schedule []Event

// MaxOverlap is the number of events that may be in progress at once.
const MaxOverlap = 3

// restartTime is the planned duration of a program's start.
const restartTime = 5 * time.Second

// choice is a family of events from which Generate draws.
type choice struct {
	weight int
	kinds  []Kind
	hosts  []string
	// together applies the event to all hosts instead of one.
	together bool
	detail   string
}

func choices() []choice {
	process := []Kind{Kill, Pause, Stall, CrashLoop}
	link := []Kind{Unplug, Disconnect, LoseInbound, LoseOutbound}
	all := []choice{
		{weight: 8, kinds: []Kind{PowerCut}, hosts: Directors},
		{weight: 8, kinds: []Kind{PowerCut}, hosts: Workers},
		{weight: 6, kinds: []Kind{ServerDown}, hosts: slices.Concat(DRHosts, NATHosts, PodNodes)},
		{weight: 2, kinds: []Kind{ServerDown}, hosts: NATHosts, together: true},
		{weight: 10, kinds: link, hosts: Directors},
		{weight: 6, kinds: []Kind{CutOff}, hosts: Directors},
		{weight: 14, kinds: []Kind{FailSwitch, FailUplink}, hosts: Nodes},
		{weight: 4, kinds: link, hosts: slices.Concat(Workers, DRHosts)},
		{weight: 8, kinds: []Kind{BlockGossip, BlockAPI, FullDisk}, hosts: Directors},
		fullTable(),
		{weight: 6, kinds: []Kind{BlockAPI, SlowAPI}, hosts: Nodes, together: true},
		{weight: 8, kinds: process, hosts: Directors, detail: Director},
		{weight: 5, kinds: process, hosts: Directors, detail: Director, together: true},
		{weight: 6, kinds: []Kind{ShortPauses}, hosts: Directors[1:], detail: Director, together: true},
		{weight: 5, kinds: process, hosts: PodNodes, detail: Agent},
		{weight: 2, kinds: process, hosts: Workers[:1], detail: Manager},
		{weight: 3, kinds: []Kind{Edit}, hosts: DRHosts},
		{weight: 3, kinds: []Kind{PodRollout}, hosts: PodNodes},
		{weight: 7, kinds: []Kind{Drain, DirectorRollout}, hosts: Directors},
		{weight: 0, kinds: []Kind{Disconnect}, hosts: []string{Router}}, // See WithRouterCuts.
	}
	for _, name := range slices.Sorted(maps.Keys(Tamperings)) {
		all = append(all, choice{weight: 2, kinds: []Kind{Tamper}, hosts: Tamperings[name].Hosts, detail: name})
	}
	return all
}

func seconds(random *rand.Rand, from, to int) time.Duration {
	return time.Duration(10*from+random.IntN(10*(to-from))) * 100 * time.Millisecond
}

func (c choice) draw(random *rand.Rand, at time.Duration) Event {
	e := Event{At: at, For: seconds(random, 4, 20), Kind: c.kinds[random.IntN(len(c.kinds))], Hosts: c.hosts, Detail: c.detail}
	if !c.together {
		e.Hosts = []string{c.hosts[random.IntN(len(c.hosts))]}
	}
	switch {
	case e.is(PowerCut):
		e.For = seconds(random, 2, 8)
		e.Detail = seconds(random, 0, 15).String()
	case e.is(CutOff):
		e.For += cutOffBound
	case e.Separates():
		e.Hosts = drawGroup(random)
		e.For += AddDelay + addedBound
	case e.is(Tamper):
		e.For = silentBound
	case e.is(DirectorRollout):
		e.For = 0
	}
	return e
}

// end returns when the event is expected to be over.
func (e Event) end() time.Duration {
	if e.is(PowerCut, Kill, CrashLoop, DirectorRollout) {
		return e.At + e.For + e.BootDelay() + restartTime
	}
	return e.At + e.For
}

// Generate returns the schedule of a seed. All its events are expected to end within length.
func Generate(seed uint64, length time.Duration) Schedule {
	random := rand.New(rand.NewPCG(seed, 0))
	var weighted []choice
	for _, c := range choices() {
		weighted = append(weighted, slices.Repeat([]choice{c}, c.weight)...)
	}
	var schedule Schedule
	for at := time.Second; at < length; at += seconds(random, 0, 14) {
		next := weighted[random.IntN(len(weighted))].draw(random, at)
		running := slices.DeleteFunc(slices.Clone(schedule), func(e Event) bool { return e.end() < at })
		if next.end() <= length && len(running) < MaxOverlap && !slices.ContainsFunc(running, next.Excludes) {
			schedule = append(schedule, next)
		}
	}
	return schedule
}

// OnNodes omits the events for external hosts, which the site with racks lacks, and those for a group on one switch.
func (s Schedule) OnNodes() Schedule {
	return slices.DeleteFunc(slices.Clone(s), func(e Event) bool { return !e.hits(Nodes...) || e.Separates() })
}

// String returns the text that Parse reads.
func (s Schedule) String() string {
	var text strings.Builder
	for _, e := range s {
		fmt.Fprintln(&text, e)
	}
	return text.String()
}

// Parse reads one event from each line, as AT FOR KIND HOST,... [DETAIL]. A # starts a comment.
func Parse(text string) (Schedule, error) {
	var schedule Schedule
	for i, line := range strings.Split(strings.TrimPrefix(text, "\ufeff"), "\n") {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		e, err := parseEvent(fields)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		schedule = append(schedule, e)
	}
	slices.SortStableFunc(schedule, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return schedule, nil
}

func parseEvent(fields []string) (Event, error) {
	if len(fields) < 4 || len(fields) > 5 {
		return Event{}, errors.New("want AT FOR KIND HOST,... [DETAIL]")
	}
	at, atErr := time.ParseDuration(fields[0])
	length, lengthErr := time.ParseDuration(fields[1])
	if err := cmp.Or(atErr, lengthErr); err != nil {
		return Event{}, err
	}
	e := Event{At: at, For: length, Kind: Kind(fields[2]), Hosts: strings.Split(fields[3], ","), Detail: strings.Join(fields[4:], "")}
	detail := e.Detail
	if _, err := time.ParseDuration(detail); err == nil && e.is(PowerCut) {
		detail = ""
	}
	for _, host := range e.Hosts {
		allows := func(c choice) bool { return e.is(c.kinds...) && c.detail == detail && slices.Contains(c.hosts, host) }
		if !slices.ContainsFunc(choices(), allows) {
			return Event{}, fmt.Errorf("there is no event %q with the detail %q for the host %q", e.Kind, e.Detail, host)
		}
	}
	return e, nil
}

// Around returns the events that may have caused a failure at a time, moved to the start of a run.
func (s Schedule) Around(failure time.Duration) Schedule {
	const aftereffects = 30 * time.Second
	near := slices.DeleteFunc(slices.Clone(s), func(e Event) bool { return e.At > failure || e.end()+aftereffects < failure })
	for i := range slices.Backward(near) {
		near[i].At -= near[0].At
	}
	return near
}

// Shrink tries once to remove each event of a failing schedule, and returns those that are needed.
func Shrink(s Schedule, fails func(Schedule) bool) Schedule {
	for i := range slices.Backward(s) {
		shorter := slices.Delete(slices.Clone(s), i, i+1)
		if fails(shorter) {
			s = shorter
		}
	}
	return s
}
