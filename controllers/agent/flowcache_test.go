package agent

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestWhichServicesAreCached(t *testing.T) {
	for patch, want := range map[string][]bool{
		`{}`:                                {true},
		`{"spec":{"flowCache":"Disabled"}}`: {false},
		`{"spec":{"forwardingMethod":"ClusterProxy"}}`: nil,
		`{"spec":{"directorPoolName":"other"}}`:        nil,
		`{"status":{"conditions":null}}`:               nil,
	} {
		vs := spectest.NewServer("shop", "web", 0).WithPort(80, v1alpha1.ProtocolTCP).Object()
		vs.Spec.DirectorPoolName = "default"
		vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue}}
		if err := json.Unmarshal([]byte(patch), &vs); err != nil {
			t.Fatal(err)
		}
		own := v1alpha1.Director{Name: "lb-1", Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}}
		in := &inputs{node: own.Name, directors: []v1alpha1.Director{own}, servers: []v1alpha1.VirtualServer{vs}}
		if got := slices.Collect(maps.Values(desiredFlowCache(in, nodeplan.Plan{}).Services)); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", patch, got, want)
		}
	}
}

func TestWorkersCacheOnlyUDP(t *testing.T) {
	services := map[flowcache.Service]bool{}
	for _, protocol := range []v1alpha1.Protocol{v1alpha1.ProtocolTCP, v1alpha1.ProtocolUDP} {
		vs := spectest.NewServer("shop", "dns", 0).WithPort(53, protocol).Object()
		addCacheable(services, &vs, false)
	}
	got := map[netstate.Protocol]bool{}
	for service, cached := range services {
		got[service.Ports.Protocol] = cached
	}
	if want := (map[netstate.Protocol]bool{netstate.TCP: false, netstate.UDP: true}); !maps.Equal(got, want) {
		t.Errorf("the cached protocols are %v, want %v", got, want)
	}
}
