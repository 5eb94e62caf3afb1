package preflight

import (
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestGracefulRestartWithSeveralDirectors(t *testing.T) {
	plain := v1alpha1.BGPPeer{Name: "core"}
	restarting := v1alpha1.BGPPeer{Name: "edge", GracefulRestart: &v1alpha1.BGPGracefulRestart{}}
	for name, tc := range map[string]struct {
		bgp *v1alpha1.BGP
		// pools has the pool of each director.
		pools []string
		warns bool
	}{
		"two directors":       {&v1alpha1.BGP{Peers: []v1alpha1.BGPPeer{plain, restarting}}, []string{"default", "default"}, true},
		"one in each pool":    {&v1alpha1.BGP{Peers: []v1alpha1.BGPPeer{restarting}}, []string{"default", "other"}, false},
		"without the setting": {&v1alpha1.BGP{Peers: []v1alpha1.BGPPeer{plain}}, []string{"default", "default"}, false},
		"without BGP":         {nil, []string{"default", "default"}, false},
	} {
		s := newSite()
		s.pool.BGP = tc.bgp
		for _, pool := range tc.pools {
			s.Directors = append(s.Directors, v1alpha1.Director{Spec: v1alpha1.DirectorSpec{DirectorPoolName: pool}})
		}
		results := slices.DeleteFunc(Evaluate(s.Facts, nil), func(r Result) bool { return r.Name != "BGP restart" })
		warned := len(results) == 1 && results[0].Status == Warning && strings.Contains(results[0].Message, "gracefulRestart from its peers (edge)")
		if warned != tc.warns || !tc.warns && len(results) > 0 {
			t.Errorf("%s: got %v, want a warning: %t", name, results, tc.warns)
		}
	}
}
