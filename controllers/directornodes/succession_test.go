package directornodes

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func onControlPlane(node *corev1.Node) { node.Labels[v1alpha1.LabelControlPlane] = "" }

func TestADirectorIsReleasedOnlyToASuccessor(t *testing.T) {
	synced := directorState{ready: true, syncing: true, synced: true}
	for name, tc := range map[string]struct {
		leaving, successor directorState
		released           bool
	}{
		"starting":              {synced, directorState{}, false},
		"not synced":            {synced, directorState{ready: true, syncing: true}, false},
		"synced":                {synced, synced, true},
		"without sync":          {directorState{ready: true}, directorState{ready: true}, true},
		"a dead director":       {directorState{dead: true}, directorState{}, true},
		"a dead successor":      {directorState{ready: true}, directorState{ready: true, dead: true}, false},
		"refused by the router": {directorState{ready: true, advertises: true}, synced, false},
	} {
		c := choose(1)
		c.controlPlane = true
		c.directors = map[string]directorState{"worker": tc.leaving, "first": tc.successor}
		for _, ready := range []corev1.ConditionStatus{corev1.ConditionTrue, corev1.ConditionUnknown} {
			_, unlabel := c.next([]corev1.Node{
				newNode("worker", ready, time.Hour, chosen), newNode("first", corev1.ConditionTrue, time.Hour, chosen, onControlPlane),
			})
			if (unlabel != nil) != tc.released {
				t.Errorf("%s, and the worker has Ready=%s: released %q", name, ready, nameOf(unlabel))
			}
		}
	}
}

func TestAPeersSyncSettingsDoNotDelayASuccessor(t *testing.T) {
	for reason, want := range map[string]directorState{
		v1alpha1.ReasonTooFewSyncPorts: {syncing: true, synced: true},
		v1alpha1.ReasonPeerNotSyncing:  {syncing: true, synced: true},
		v1alpha1.ReasonCold:            {syncing: true},
		v1alpha1.ReasonSyncFailed:      {},
	} {
		conditions := []metav1.Condition{{Type: v1alpha1.ConditionConnectionsSynced, Status: metav1.ConditionFalse, Reason: reason}}
		if got := stateOf(&v1alpha1.Director{Status: v1alpha1.DirectorStatus{Conditions: conditions}}); got != want {
			t.Errorf("%s: got %+v, want %+v", reason, got, want)
		}
	}
}

// The nodes a to c are the control plane. Only the workers x to z are on the network 10.0.2.0/24.
func TestEveryRangeKeepsDirectors(t *testing.T) {
	for name, tc := range map[string]struct {
		controlPlane bool
		services     v1alpha1.AddressRange
		selector     map[string]string
		before, want string
	}{
		"the VIP is added":           {controlPlane: true, services: "10.0.2.200", before: "xyz", want: "abcxy"},
		"a new installation":         {controlPlane: true, services: "10.0.2.200", want: "abcxy"},
		"one network":                {controlPlane: true, services: "10.0.1.200", before: "xyz", want: "abc"},
		"an upgrade with the VIP":    {controlPlane: true, services: "10.0.1.200", before: "abc", want: "abc"},
		"an upgrade with two ranges": {services: "10.0.2.200", before: "bcz", want: "bcz"},
		"a range is added":           {services: "10.0.2.200", before: "abc", want: "axy"},
		"the pool selects nodes":     {services: "10.0.1.200", selector: map[string]string{"role": "worker"}, before: "a", want: "xyz"},
	} {
		var nodes []corev1.Node
		networks := map[string][]netip.Prefix{}
		for name := range strings.SplitSeq("abcxyz", "") {
			node := newNode(name, corev1.ConditionTrue, time.Hour)
			networks[name] = []netip.Prefix{netip.MustParsePrefix("10.0.1.0/24")}
			if name < "x" {
				onControlPlane(&node)
			} else {
				node.Labels["role"] = "worker"
				networks[name] = append(networks[name], netip.MustParsePrefix("10.0.2.0/24"))
			}
			if strings.Contains(tc.before, name) {
				chosen(&node)
			}
			nodes = append(nodes, node)
		}
		var pool v1alpha1.DirectorPool
		pool.Spec.NodeSelector.MatchLabels = tc.selector
		pool.Spec.Allow = []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{tc.services, "10.0.1.100"}}}
		c := choice{labels: map[string]string{"director": "true"}, count: 3, now: now, controlPlane: tc.controlPlane}
		c.setPools([]v1alpha1.DirectorPool{pool}, networks)
		if got := converge(c, nodes); got != tc.want {
			t.Errorf("%s: the directors are %s, want %s", name, got, tc.want)
		}
	}
}

// converge applies a choice until it is stable, and returns the names of the labeled nodes.
func converge(c choice, nodes []corev1.Node) (names string) {
	for range 4 * len(nodes) {
		switch label, unlabel := c.next(nodes); {
		case label != nil:
			chosen(label)
		case unlabel != nil:
			delete(unlabel.Labels, "director")
			clear(unlabel.Annotations)
		default:
			for i := range nodes {
				if c.isLabeled(&nodes[i]) {
					names += nodes[i].Name
				}
			}
			return names
		}
	}
	return "unstable"
}

func TestOverlappingRangesConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := choose(rapid.IntRange(1, 4).Draw(t, "count"))
		c.controlPlane = true
		c.rackLabel = "rack"
		c.ranges = nil
		for _, members := range rapid.SliceOfN(rapid.StringMatching("[a-f]{1,5}"), 1, 3).Draw(t, "ranges") {
			c.ranges = append(c.ranges, func(node *corev1.Node) bool { return strings.Contains(members, node.Name) })
		}
		var nodes []corev1.Node
		for name := range strings.SplitSeq("abcdef", "") {
			kind := rapid.SampledFrom([][]func(*corev1.Node){nil, {chosen}, {onControlPlane}}).Draw(t, name)
			nodes = append(nodes, newNode(name, corev1.ConditionTrue, time.Hour, kind...))
			nodes[len(nodes)-1].Labels["rack"] = rapid.StringMatching("[12]").Draw(t, "rack")
		}
		if converge(c, nodes) == "unstable" {
			t.Fatal("the choice does not converge")
		}
		for i, r := range c.ranges {
			if !slices.ContainsFunc(nodes, func(node corev1.Node) bool { return c.isLabeled(&node) && r(&node) }) {
				t.Errorf("range %d has no director", i)
			}
		}
	})
}

func TestLostDirectorNeedsASuccessorForItsOwnRange(t *testing.T) {
	for _, replacement := range []directorState{{}, {ready: true}} {
		c := choose(1)
		c.ranges = []announces{
			func(node *corev1.Node) bool { return node.Name == "other" },
			func(node *corev1.Node) bool { return node.Name != "other" },
		}
		c.directors = map[string]directorState{"lost": {ready: true}, "other": {ready: true}, "replacement": replacement}
		_, unlabel := c.next([]corev1.Node{
			newNode("lost", corev1.ConditionUnknown, time.Hour, chosen),
			newNode("other", corev1.ConditionTrue, time.Hour, chosen),
			newNode("replacement", corev1.ConditionTrue, time.Hour, chosen),
		})
		if (nameOf(unlabel) == "lost") != replacement.ready {
			t.Errorf("with the replacement %+v, released %q", replacement, nameOf(unlabel))
		}
	}
}
