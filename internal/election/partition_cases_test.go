package election

import (
	"fmt"
	"strings"
	"time"
)

// apiPlace is where the API server is during a partition, or what happens to it.
type apiPlace string

const (
	apiManagement  apiPlace = "management"
	apiWithHolder  apiPlace = "holder's-side"
	apiAwayFromIt  apiPlace = "other-side"
	apiOnHolder    apiPlace = "holder's-node"
	apiSlow        apiPlace = "slow"
	apiUnavailable apiPlace = "unavailable"
)

// eventKind is what happens to one director in addition to the partition.
type eventKind string

const (
	noEvent    eventKind = "nothing"
	powerCut   eventKind = "power-cut"
	reboot     eventKind = "reboot"
	pause      eventKind = "pause"
	lostProbes eventKind = "lost-probes"
)

// The durations of the events.
const (
	rebootTime     = 4 * time.Second
	pauseTime      = 5 * time.Second
	lostProbesTime = 1500 * time.Millisecond
)

// partitionCase is one division of a site. Director 0 is the holder, and the standbys follow in order of rank.
type partitionCase struct {
	directors int
	hasRouter bool
	// separated has a bit for each of hostNames, which is set for the hosts that lose contact with the holder.
	separated uint
	api       apiPlace
	event     eventKind
	// target is the director that the event affects, and offset its start relative to the partition.
	target int
	offset time.Duration
}

func (c partitionCase) hostNames() []string {
	names := []string{"holder", "first", "second"}[:c.directors:c.directors]
	names = append(names, "worker", "server")
	if c.hasRouter {
		names = append(names, "router")
	}
	return names
}

func (c partitionCase) sideOf(host int) int { return int(c.separated >> host & 1) }

// String is the name of the case's subtest, such as holder,router:first,worker,server/management/pause,first,-1s.
func (c partitionCase) String() string {
	var sides [2][]string
	for i, name := range c.hostNames() {
		sides[c.sideOf(i)] = append(sides[c.sideOf(i)], name)
	}
	event := string(c.event)
	if c.event != noEvent {
		event = fmt.Sprintf("%s,%s,%s", c.event, c.hostNames()[c.target], c.offset)
	}
	return fmt.Sprintf("%s:%s/%s/%s", strings.Join(sides[0], ","), strings.Join(sides[1], ","), c.api, event)
}

// settledAt returns when the last change of the case has happened, relative to the partition.
func (c partitionCase) settledAt() time.Duration {
	lasts := map[eventKind]time.Duration{reboot: rebootTime + candidateAfter, pause: pauseTime, lostProbes: lostProbesTime}
	return max(0, c.offset+lasts[c.event])
}

// allPartitionCases lists every division of every site, with every place of the API server and every event.
func allPartitionCases() (cases []partitionCase) {
	for _, directors := range []int{2, 3} {
		for _, hasRouter := range []bool{true, false} {
			c := partitionCase{directors: directors, hasRouter: hasRouter}
			// The holder's bit is never set.
			for c.separated = 0; c.separated < 1<<len(c.hostNames()); c.separated += 2 {
				for _, c.api = range []apiPlace{apiManagement, apiWithHolder, apiAwayFromIt, apiOnHolder, apiSlow, apiUnavailable} {
					cases = append(cases, c.withEvents()...)
				}
			}
		}
	}
	return cases
}

func (c partitionCase) withEvents() []partitionCase {
	c.event = noEvent
	cases := []partitionCase{c}
	for _, c.event = range []eventKind{powerCut, reboot, pause, lostProbes} {
		for c.target = range c.directors {
			for _, c.offset = range []time.Duration{-time.Second, 0, 10 * time.Second} {
				cases = append(cases, c)
			}
		}
	}
	return cases
}
