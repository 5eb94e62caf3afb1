package election

import (
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var (
	allPartitions = flag.Bool("all-partitions", false, "run every case of TestPartitions instead of a sample")
	partitionSeed = flag.Uint64("partition-seed", 1, "seed of the sample, and of the latencies in TestPartitions")
)

const (
	sampleSize = 100
	// recoveryBound applies unless docs/concepts/guarantees.md has a tighter one.
	recoveryBound  = 20 * time.Second
	maxActivations = 3
	// healingTime is how long the network works again before the last check.
	healingTime = 15 * time.Second
	// slowAPIDelay is just below the timeout of a request.
	slowAPIDelay = 800 * time.Millisecond
)

// TestPartitions divides a site into two sides in every possible way. The name of a subtest describes its case.
func TestPartitions(t *testing.T) {
	cases := allPartitionCases()
	if !*allPartitions {
		rand.New(rand.NewPCG(*partitionSeed, 0)).Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
		cases = cases[:sampleSize]
	}
	t.Logf("%d cases", len(cases))
	checkCases(t, cases)
}

// TestPartitionsThatOnceFailed keeps these cases in every run.
func TestPartitionsThatOnceFailed(t *testing.T) {
	names := []string{
		"holder,server,router:first,worker/management/nothing",
		"holder,worker:first,server,router/management/pause,first,-1s",
		"holder:first,second,worker,server,router/unavailable/lost-probes,first,0s",
		"holder,first,worker,server,router:/holder's-node/reboot,holder,0s",
		"holder,worker,server:first,router/holder's-side/pause,first,10s",
		"holder,second,router:first,worker,server/unavailable/power-cut,first,10s",
	}
	cases := slices.DeleteFunc(allPartitionCases(), func(c partitionCase) bool { return !slices.Contains(names, c.String()) })
	if len(cases) != len(names) {
		t.Fatalf("found only %v", cases)
	}
	checkCases(t, cases)
}

func checkCases(t *testing.T, cases []partitionCase) {
	for _, c := range cases {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			for _, violation := range runPartition(c) {
				t.Error(violation)
			}
		})
	}
}

// partitionRun is a simulated site, and what has been observed on it.
type partitionRun struct {
	*world
	partitionCase
	// directors are in the order of partitionCase.hostNames.
	directors []*participant
	divided   bool
	// gap and overlap measure how long the serving side had no announcer although it had a candidate, or several.
	gap, overlap streak
	// unready measures how long a director that cannot serve announced in place of a candidate.
	unready    streak
	violations []string
}

func runPartition(c partitionCase) []string {
	r := newPartitionRun(c)
	const lead = 2 * time.Second
	epoch := r.directors[0].decision.Epoch
	r.after(lead, r.divide)
	r.after(lead+c.offset, r.startEvent)
	r.observe()
	r.run(lead + c.settledAt() + recoveryBound)
	r.checkDivided(epoch)
	r.reunite()
	r.run(healingTime)
	r.checkHealed(epoch)
	if r.violation != "" {
		r.violations = append(r.violations, r.violation)
	}
	return r.violations
}

func newPartitionRun(c partitionCase) *partitionRun {
	name := fnv.New64()
	name.Write([]byte(c.String()))
	w := newFastWorld(name.Sum64()+*partitionSeed, c.directors, 1, 10*time.Millisecond)
	w.network.noGateway = true
	w.staleFor = time.Minute
	for _, name := range c.hostNames()[c.directors:] {
		w.network.neighbors = append(w.network.neighbors, &neighbor{name: name, isRouter: name == "router"})
	}
	w.enableGossip()
	w.run(4*duration + time.Duration(w.rand.Int64N(int64(time.Second))))
	r := &partitionRun{world: w, partitionCase: c, directors: slices.Clone(w.groups[0].parts)}
	slices.SortFunc(r.directors, func(a, b *participant) int { return compareHashes(w.groups[0].name, a.name, b.name) })
	if !r.directors[0].announces() {
		r.fail("the preferred director is not the holder")
	}
	for _, p := range r.directors {
		p.activations = 0
	}
	return r
}

func (r *partitionRun) failf(format string, arguments ...any) {
	r.violations = append(r.violations, fmt.Sprintf(format, arguments...))
}

func (r *partitionRun) divide() {
	r.divided = true
	for i, p := range r.directors {
		p.host.side = r.sideOf(i)
	}
	for i, n := range r.network.neighbors {
		n.side = r.sideOf(len(r.directors) + i)
	}
	if r.api == apiSlow {
		r.requestDelay = slowAPIDelay
	}
	r.connectAPI()
}

func (r *partitionRun) reunite() {
	r.divided = false
	r.requestDelay = 0
	for _, n := range r.network.neighbors {
		n.side = 0
	}
	for _, p := range r.directors {
		p.host.side = 0
		if p.host.down {
			p.boot()
		}
	}
	r.connectAPI()
}

// connectAPI applies the place of the API server.
func (r *partitionRun) connectAPI() {
	for _, p := range r.directors {
		switch r.api {
		case apiWithHolder:
			p.disconnected = p.host.side != 0
		case apiAwayFromIt:
			p.disconnected = r.divided && p.host.side == 0
		case apiOnHolder:
			p.disconnected = p.host.side != 0 || r.directors[0].host.down
		case apiUnavailable:
			p.disconnected = r.divided
		case apiManagement, apiSlow:
		}
	}
}

func (r *partitionRun) startEvent() {
	p := r.directors[r.target]
	switch r.event {
	case powerCut:
		p.crashNode()
	case reboot:
		p.crashNode()
		r.after(rebootTime, func() {
			p.boot()
			r.connectAPI()
		})
	case pause:
		p.paused, p.host.pausedAt = true, r.now
		r.after(pauseTime, p.resume)
	case lostProbes:
		p.host.losesProbes = true
		r.after(lostProbesTime, func() { p.host.losesProbes = false })
	case noEvent:
	}
	r.connectAPI()
}

// Its claim would take a NAT gateway on another network, and the VIPs when the partition ends.
func TestCutOffStandbyStaysInactiveWhenTheAPIServerFailsLater(t *testing.T) {
	want := map[string]bool{
		"holder,server,router:first,worker/management/nothing":        false,
		"holder,server,router:first,second,worker/management/nothing": false,
		// Without a router, nothing shows which side is cut off.
		"holder,server:first,worker/management/nothing": true,
	}
	for _, c := range allPartitionCases() {
		activates, selected := want[c.String()]
		if !selected {
			continue
		}
		delete(want, c.String())
		r := newPartitionRun(c)
		r.divide()
		r.run(recoveryBound)
		r.api = apiUnavailable
		r.connectAPI()
		r.run(recoveryBound)
		if got := slices.ContainsFunc(r.directors[1:], (*participant).announces); got != activates {
			t.Errorf("%s: a standby announces: %t, want %t", c, got, activates)
		}
	}
	if len(want) > 0 {
		t.Errorf("the cases %v do not exist", want)
	}
}
