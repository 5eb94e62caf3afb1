package election

import (
	"slices"
	"testing"
	"time"
)

// scene is a settled pool. The first standby has the higher priority.
type scene struct {
	*world
	holder   *participant
	standbys []*participant
}

func newScene(seed uint64, nodes int) scene {
	s := scene{world: newFastWorld(seed, nodes, 1, 10*time.Millisecond)}
	s.enableGossip()
	s.run(4*duration + time.Duration(s.rand.Int64N(int64(time.Second))))
	s.holder = s.groups[0].announcers()[0]
	s.standbys = slices.DeleteFunc(slices.Clone(s.groups[0].parts), func(p *participant) bool { return p == s.holder })
	s.holder.priority = 1
	s.standbys[0].priority = 1
	s.run(time.Second)
	return s
}

func (s scene) pause(p *participant, d time.Duration) {
	p.paused, p.host.pausedAt = true, s.now
	s.after(d, p.resume)
}

func (s scene) keepPausing(p *participant) {
	s.pause(p, 160*time.Millisecond)
	s.after(time.Duration(210+s.rand.IntN(100))*time.Millisecond, func() { s.keepPausing(p) })
}

// powerCut returns the time until a standby announces.
func (s scene) powerCut() time.Duration {
	cut := s.now
	s.holder.crashNode()
	for len(s.groups[0].announcers()) == 0 && s.now.Sub(cut) < time.Minute {
		s.run(time.Millisecond)
	}
	return s.now.Sub(cut)
}

func TestTakeoverUnderAdverseConditions(t *testing.T) {
	const ms = time.Millisecond
	// The simulation notices silence only at its ticks.
	const ordinary = 10*ms + silentAfter + tick
	slowAPI := func(delay time.Duration) func(scene) {
		return func(s scene) {
			s.requestDelay = delay
			s.run(2 * time.Second)
		}
	}
	refuse := func(s scene) {
		s.refuses = true
		s.setOutage(true)
	}
	for name, tc := range map[string]struct {
		nodes            int
		before           func(scene)
		earliest, latest time.Duration
	}{
		"none":                         {nodes: 2, latest: ordinary, before: func(scene) {}},
		"a node is the only reference": {nodes: 3, latest: ordinary, before: func(s scene) { s.network.noGateway = true }},
		"the standby has paused": {nodes: 2, latest: ordinary, before: func(s scene) {
			s.pause(s.standbys[0], 600*ms)
			s.run(time.Second)
		}},
		"the standby keeps pausing": {nodes: 2, latest: ordinary + 2*160*ms, before: func(s scene) {
			s.keepPausing(s.standbys[0])
			s.run(time.Second)
		}},
		"all references but one die too": {nodes: 2, latest: ordinary, before: func(s scene) { s.network.deadReferences = 5 }},
		"a heartbeat was lost": {nodes: 2, latest: ordinary, before: func(s scene) {
			s.network.blocked = true
			s.after(gossipInterval, s.network.heal)
			s.run(500 * ms)
		}},
		"the holder has paused": {nodes: 2, latest: ordinary, before: func(s scene) {
			s.pause(s.holder, 250*ms)
			s.run(800 * ms)
		}},
		"the API server takes 0.3 s":                    {nodes: 2, latest: ordinary, before: slowAPI(300 * ms)},
		"the API server takes 0.8 s":                    {nodes: 2, latest: ordinary, before: slowAPI(800 * ms)},
		"the API server hangs":                          {nodes: 2, latest: ordinary, before: func(s scene) { s.setOutage(true) }},
		"the API server refuses":                        {nodes: 2, latest: ordinary, before: refuse},
		"the API server takes 0.8 s, with two standbys": {nodes: 3, latest: ordinary, before: slowAPI(800 * ms)},
		"the API server refuses two standbys":           {nodes: 3, latest: ordinary, before: refuse},
		"the first standby dies too":                    {nodes: 3, latest: ordinary, before: func(s scene) { s.standbys[0].crashNode() }},
		"no reference exists":                           {nodes: 2, earliest: 450 * ms, latest: duration/2 + 2*tick, before: func(s scene) { s.network.noGateway = true }},
		"all references die too": {nodes: 2, earliest: duration, latest: 2*duration + 2*tick, before: func(s scene) {
			s.network.noGateway = true
			s.network.deadReferences = 1
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(40) {
				s := newScene(seed, tc.nodes)
				tc.before(s)
				took := s.powerCut()
				s.run(3 * duration)
				activations := 0
				for _, p := range s.standbys {
					activations += p.activations
				}
				if took < tc.earliest || took > tc.latest || activations != 1 {
					t.Fatalf("seed %d: %d activations, the first after %s; want one after %s to %s", seed, activations, took, tc.earliest, tc.latest)
				}
			}
		})
	}
}
