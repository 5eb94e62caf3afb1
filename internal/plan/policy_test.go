package plan

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

// The real servers have the weights 1 and 2.
func TestForPolicies(t *testing.T) {
	weighing := func(weights ...int32) func(*v1alpha1.VirtualServerSpec) {
		return func(s *v1alpha1.VirtualServerSpec) {
			for i := range weights {
				s.RealServers[i].Weight = &weights[i]
			}
		}
	}
	usual := Policy{DrainTimeout: 30 * time.Second, Scale: 1, Quorum: 1}
	with := func(change func(*Policy)) Policy {
		policy := usual
		change(&policy)
		return policy
	}
	for name, tc := range map[string]struct {
		changes []func(*v1alpha1.VirtualServerSpec)
		want    Policy
		// wantWeights are the weights in Desired.State.
		wantWeights []uint32
	}{
		"defaults": {want: usual, wantWeights: []uint32{1, 2}},
		"Remove":   {changes: []func(*v1alpha1.VirtualServerSpec){func(s *v1alpha1.VirtualServerSpec) { s.OnFailure = "Remove" }}, want: usual, wantWeights: []uint32{1, 2}},
		"Quiesce": {
			changes: []func(*v1alpha1.VirtualServerSpec){func(s *v1alpha1.VirtualServerSpec) { s.OnFailure = "Quiesce" }},
			want:    with(func(p *Policy) { p.Quiesce = true }), wantWeights: []uint32{1, 2},
		},
		"drain without a timeout": {changes: []func(*v1alpha1.VirtualServerSpec){spectest.DrainFor(nil)}, want: usual, wantWeights: []uint32{1, 2}},
		"drain timeout 0": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.DrainFor(&metav1.Duration{})},
			want:    with(func(p *Policy) { p.DrainTimeout = 0 }), wantWeights: []uint32{1, 2},
		},
		"drain for a day": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.DrainFor(&metav1.Duration{Duration: 24 * time.Hour})},
			want:    with(func(p *Policy) { p.DrainTimeout = 24 * time.Hour }), wantWeights: []uint32{1, 2},
		},
		"slow start scales weights by 100": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.SlowStart(time.Minute)},
			want:    with(func(p *Policy) { p.SlowStart, p.Scale, p.Quorum = time.Minute, 100, 100 }), wantWeights: []uint32{100, 200},
		},
		"slow start 0 is disabled": {changes: []func(*v1alpha1.VirtualServerSpec){spectest.SlowStart(0)}, want: usual, wantWeights: []uint32{1, 2}},
		"large weights reduce the scale": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.SlowStart(time.Minute), weighing(1000, 3)},
			want:    with(func(p *Policy) { p.SlowStart, p.Scale, p.Quorum = time.Minute, 65, 65 }), wantWeights: []uint32{65000, 195},
		},
		"the maximum weight is not scaled": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.SlowStart(time.Minute), weighing(65535, 3)},
			want:    with(func(p *Policy) { p.SlowStart = time.Minute }), wantWeights: []uint32{65535, 3},
		},
		"slow start with all weights 0": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.SlowStart(time.Minute), weighing(0, 0)},
			want:    with(func(p *Policy) { p.SlowStart, p.Scale, p.Quorum = time.Minute, 100, 100 }), wantWeights: []uint32{0, 0},
		},
		"a quorum": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromInt32(3), 2)},
			want:    with(func(p *Policy) { p.Quorum, p.Hysteresis = 3, 2 }), wantWeights: []uint32{1, 2},
		},
		"an empty quorum": {changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.IntOrString{}, 0)}, want: usual, wantWeights: []uint32{1, 2}},
		"a quorum under slow start": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromInt32(3), 2), spectest.SlowStart(time.Minute)},
			want: with(func(p *Policy) {
				p.Quorum, p.Hysteresis, p.SlowStart, p.Scale = 300, 200, time.Minute, 100
			}), wantWeights: []uint32{100, 200},
		},
		"a percentage is rounded up": {
			changes:     []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromString("50%"), 1)},
			want:        with(func(p *Policy) { p.Quorum, p.Hysteresis = 2, 1 }),
			wantWeights: []uint32{1, 2},
		},
		"100 percent": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromString("100%"), 0)},
			want:    with(func(p *Policy) { p.Quorum = 3 }), wantWeights: []uint32{1, 2},
		},
		"the quorum is at least 1 and above the hysteresis": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromString("50%"), 7), weighing(0, 0)},
			want:    usual, wantWeights: []uint32{0, 0},
		},
		"a percentage under slow start": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromString("50%"), 1), spectest.SlowStart(time.Minute)},
			want: with(func(p *Policy) {
				p.Quorum, p.Hysteresis, p.SlowStart, p.Scale = 150, 100, time.Minute, 100
			}), wantWeights: []uint32{100, 200},
		},
		"a drained server does not count toward the total": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.QuorumOf(intstr.FromString("100%"), 0), func(s *v1alpha1.VirtualServerSpec) {
				s.RealServers[1].State = v1alpha1.RealServerDrained
			}},
			want: usual, wantWeights: []uint32{1, 0},
		},
		"a sorry server": {
			changes: []func(*v1alpha1.VirtualServerSpec){spectest.SorryAt("192.168.11.150")},
			want:    with(func(p *Policy) { p.Sorry = netip.MustParseAddr("192.168.11.150") }), wantWeights: []uint32{1, 2},
		},
		"a sorry server of the other family": {changes: []func(*v1alpha1.VirtualServerSpec){spectest.SorryAt("fd00:11::150")}, want: usual, wantWeights: []uint32{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			vs := spectest.NewServer("shop", "web", 0)
			for _, change := range tc.changes {
				vs.With(change)
			}
			desired := mustPlan(t, testSnapshot("192.168.11.200", vs.Object()))
			if diff := cmp.Diff(&tc.want, desired.Policies[testWeb], byValue...); diff != "" {
				t.Errorf("policy (-want +got):\n%s", diff)
			}
			got := []uint32{desired.State.Destinations[testWeb1].Weight, desired.State.Destinations[testWeb2].Weight}
			if diff := cmp.Diff(tc.wantWeights, got); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
		})
	}
}

func TestForSorryServerThatIsNotAdjacent(t *testing.T) {
	s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).With(spectest.SorryAt("10.244.1.1")).Object())
	s.Pool.Spec.Allow[0].RealServers = append(s.Pool.Spec.Allow[0].RealServers, "10.244.0.0/16")
	s.LocalNode.Reach = routed
	policy := *mustPlan(t, s).Policies[testWeb]
	if policy.Sorry.IsValid() || !strings.HasPrefix(policy.SorryProblem, "NotAdjacent: 10.244.1.1 is behind gateway 192.168.11.31") {
		t.Errorf("sorry server %s, problem %q, want none and NotAdjacent", policy.Sorry, policy.SorryProblem)
	}
}
