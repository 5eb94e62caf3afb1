package plan

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestTerminatingPodStaysInServiceWhileItIsTheLast(t *testing.T) {
	web := types.NamespacedName{Namespace: "shop", Name: "web"}
	for name, tc := range map[string]struct {
		change func(*Snapshot)
		weight int
	}{
		"the new pod is ready":            {func(*Snapshot) {}, 0},
		"the new pod is not ready":        {func(s *Snapshot) { s.Endpoints[web][1].Ready = false }, 1},
		"the new pod is not reported yet": {func(s *Snapshot) { delete(s.Nodes["node-2"].Pods, "new") }, 1},
		"neither is ready":                {func(s *Snapshot) { s.Endpoints[web][0].Serving, s.Endpoints[web][1].Ready = false, false }, 0},
		"there is a sorry server": {func(s *Snapshot) {
			s.Endpoints[web][1].Ready, s.VirtualServers[0].Spec.SorryServer = false, &v1alpha1.SorryServer{Address: "192.168.11.135"}
		}, 0},
	} {
		old, young := on("node-1", makePod("old", "10.244.1.5"), terminating), on("node-2", makePod("new", "10.244.2.5"))
		ending := endpointOf(&old, http)
		ending.Ready, ending.Serving, ending.Terminating = false, true, true
		s := routedSnapshot(old, young)
		s.VirtualServers[0].Spec.PodSelector, s.VirtualServers[0].Spec.ServiceName = nil, web.Name
		s.Endpoints = map[types.NamespacedName][]Endpoint{web: {ending, endpointOf(&young, http)}}
		tc.change(&s)
		if got := weightsByAddress(mustPlan(t, s).State)["240.168.11.31:80"]; got != tc.weight {
			t.Errorf("%s: the old pod's node has the weight %d, want %d", name, got, tc.weight)
		}
	}
}
