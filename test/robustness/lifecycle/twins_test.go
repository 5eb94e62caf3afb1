//go:build rig

package lifecycle

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/robustness/twin"
)

var twinEvents = map[string]func(*comparison){
	"scale":          (*comparison).scaleUpAndDown,
	"rollout":        (*comparison).rollOut,
	"move":           (*comparison).move,
	"fail-readiness": (*comparison).failReadiness,
	"force-delete":   (*comparison).forceDelete,
	"outlast":        (*comparison).outlast,
}

func TestTwins(t *testing.T) {
	checkSelection(t, twinEvents)
	s := newTwinSite(t, *seed)
	counts := map[string]int{}
	turns := map[string]int{}
	for name := range schedule(s.site, twinEvents) {
		// Each event has its Services in turn.
		if _, known := turns[name]; !known {
			turns[name] = len(turns)
		}
		v := s.services[turns[name]%len(s.services)]
		turns[name]++
		c := &comparison{twinSite: s, event: name, service: v, users: s.newUsers(v), counts: counts}
		c.run()
	}
	for _, key := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%6d %s", counts[key], key)
	}
	// A broken site would make both addresses fail, and so excuse everything. On a working one, both
	// lose the IPv6 datagrams that need fragments for a tunnel, which affects a third of the clients.
	for _, traffic := range twin.AllTraffic {
		if worked, shared := counts[countKey("worked", traffic)], counts[countKey("failed with both", traffic)]; worked <= shared {
			t.Errorf("%s: only %d worked, and %d failed with both addresses", traffic, worked, shared)
		}
	}
	s.printLogs()
}

func countKey(what string, traffic twin.Traffic) string { return fmt.Sprint(what, ": ", traffic) }

// comparison is one event of one Service.
type comparison struct {
	*twinSite

	event   string
	service *service
	users   *users
	// counts summarizes the whole run.
	counts map[string]int
}

func (c *comparison) run() {
	c.logf("%s of %s at %s", c.event, c.service.name, time.Now().Format("15:04:05.0"))
	c.users.each(openAllKinds)
	c.evaluate("before")
	twinEvents[c.event](c)
	c.users.each(func(u *user) { u.use(c.stateOf, true) })
	c.users.each((*user).short)
	c.users.each((*user).tryUnusualPackets)
	c.evaluate("afterward")
	c.expectReady(c.event, c.ready)
}

func openAllKinds(u *user) { u.open(twin.Idle, twin.HalfClosed, twin.Reconnect) }

// phase changes the pods. Clients connect while the change spreads and afterward, and then use all that they hold.
func (c *comparison) phase(name string, change func()) {
	stop := c.users.keepConnecting()
	change()
	c.announceTwin(c.service)
	settled := time.After(podBound)
	c.users.each(func(u *user) { u.open(twin.Busy) })
	<-settled
	stop()
	c.users.each(func(u *user) {
		u.use(c.stateOf, false)
		openAllKinds(u)
	})
	c.evaluate(name)
}

func (c *comparison) stateOf(name string) twin.PodState {
	i := slices.IndexFunc(c.pods, func(p *pod) bool { return p.name == name })
	switch {
	case i < 0:
		return twin.Deleted
	case !c.pods[i].ready:
		return twin.Unready
	case c.pods[i].terminating:
		return twin.Terminating
	default:
		return twin.Ready
	}
}

func (c *comparison) evaluate(phase string) {
	results := c.users.takeResults()
	compared := twin.Compare(results)
	reported := map[twin.Result]bool{}
	for _, r := range compared.Worse {
		kind := r
		kind.Detail = ""
		if !reported[kind] {
			c.t.Errorf("%s, %s: %s; the twin does not share that", c.event, phase, r)
		}
		reported[kind] = true
	}
	for _, r := range compared.Shared {
		if *logs {
			c.logf("%s: %s; the twin shares that", phase, r)
		}
		c.counts["failed with both, from "+r.Client]++
	}
	worked := slices.DeleteFunc(results, func(r twin.Result) bool { return r.Twin || r.Outcome != twin.Worked })
	for what, list := range map[string][]twin.Result{
		"worked": worked, "differed as intended": compared.Intended, "failed with both": compared.Shared, "failed only with the twin": compared.Better,
	} {
		for _, r := range list {
			c.counts[countKey(what, r.Traffic)]++
		}
	}
}
