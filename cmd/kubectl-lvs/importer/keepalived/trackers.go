package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/trackscript"
)

const maxTrackers = 64

// scripts holds the vrrp_script blocks by name. Each is converted once, when it is first tracked.
type scripts map[string]func() script

type script struct {
	tracker model.Tracker
	reverse bool
}

// readTrackers returns the trackers of each instance by its name. The instances of a sync group fail
// together, so they share their trackers.
func readTrackers(root *node, instances []*node, defined scripts) (map[string][]model.Tracker, error) {
	byInstance := map[string][]model.Tracker{}
	for _, n := range instances {
		byInstance[n.arg(0)] = defined.trackedBy(n)
	}
	for _, group := range root.all("vrrp_sync_group") {
		group.arg(0) // Its name does not matter.
		shared := defined.trackedBy(group)
		var members []string
		for _, block := range group.all("group") {
			for _, entry := range block.entries {
				members = append(append(members, entry.name), entry.args...)
			}
		}
		for _, name := range members {
			if len(shared)+len(byInstance[name]) > maxTrackers {
				return nil, fmt.Errorf("%s: the group exceeds the limit of %d trackers", group.pos, maxTrackers)
			}
			shared = union(shared, byInstance[name])
		}
		for _, name := range members {
			byInstance[name] = shared
		}
	}
	return byInstance, nil
}

func union(trackers, more []model.Tracker) []model.Tracker {
	for _, t := range more {
		if !slices.ContainsFunc(trackers, func(other model.Tracker) bool { return other.Name == t.Name }) {
			trackers = append(trackers, t)
		}
	}
	return trackers
}

// findScripts returns the scripts of the host with the given index. In files that were pasted
// together, each host has its own definition of a script.
func findScripts(root *node, host int) scripts {
	defined, seen := scripts{}, map[string]int{}
	for _, n := range root.children {
		if n.name == "vrrp_script" && seen[n.arg(0)] <= host {
			seen[n.arg(0)]++
			defined[n.arg(0)] = sync.OnceValue(func() script { return readScript(n) })
		}
	}
	return defined
}

func (s scripts) trackedBy(n *node) (trackers []model.Tracker) {
	for _, block := range n.all("track_script", "track_process", "track_file", "track_bfd") {
		for _, entry := range block.entries {
			var t model.Tracker
			if block.name == "track_script" {
				if s[entry.name] == nil {
					entry.warnf("keepalived ignores this line: there is no vrrp_script %.40q", entry.name)
					continue
				}
				t = s[entry.name]().trackerFor(entry)
			}
			t.Pos = entry.pos
			t.Name = fmt.Sprintf("%s %.60q", block.name, entry.name)
			trackers = append(trackers, t)
		}
	}
	return trackers
}

// trackerFor applies a line of track_script, which can override the script's weight.
func (s script) trackerFor(entry *node) model.Tracker {
	if entry.arg(0) == "weight" {
		s.setWeight(entry.arg(1), entry.arg(2))
	}
	if s.reverse {
		s.tracker.Check = nil // A check cannot require that a port is closed.
	}
	return s.tracker
}

func (s *script) setWeight(weight, direction string) {
	s.tracker.Weighted = weight != "0"
	if direction != "" {
		s.reverse = direction == "reverse"
	}
}

func readScript(block *node) (s script) {
	block.read = true
	// The parser keeps the block's lines as entries, but the accessors read children.
	n := &node{children: block.entries}
	for _, child := range n.settings("weight") {
		s.setWeight(child.arg(0), child.arg(1))
	}
	s.tracker.Timing = readTiming(n)
	commands := n.all("script")
	if len(commands) != 1 {
		return s
	}
	s.tracker.Command = strings.Join(commands[0].args, " ")
	probe, ok := trackscript.Parse(commands[0].arg(0))
	if !ok || len(commands[0].args) != 1 {
		return s
	}
	check := *s.tracker.Timing
	check.Type = probe.Check.Type
	check.Port = probe.Check.Port
	check.HTTP = probe.Check.HTTP
	check.TLS = probe.Check.TLS
	check.Timeout.Duration = min(check.Timeout.Duration, cmp.Or(probe.Check.Timeout.Duration, check.Timeout.Duration))
	s.tracker.Check = &check
	s.tracker.Target = probe.Target
	return s
}

func readTiming(n *node) *v1alpha1.HealthCheck {
	check := &v1alpha1.HealthCheck{}
	check.Interval.Duration = n.duration("interval", time.Second, time.Millisecond)
	check.RetryInterval = check.Interval
	check.Timeout.Duration = cmp.Or(n.duration("timeout", 0, 0), check.Interval.Duration)
	check.FailureThreshold = n.integer("fall", 1, 1, math.MaxInt32)
	check.SuccessThreshold = n.integer("rise", 1, 1, math.MaxInt32)
	if n.has("init_fail") {
		check.InitialState = v1alpha1.InitialStateDown
	}
	return check
}
