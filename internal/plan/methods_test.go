package plan

import (
	"net/netip"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

var directorsNetwork = []netip.Prefix{netip.MustParsePrefix("192.168.11.0/24")}

// With direct routing, a program may bind the VIP as soon as it starts. Any other pod must not get the VIP, because
// its own connections to that address would no longer leave it.
func TestWhichPodGetsItsVIPBeforeItsAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		method   v1alpha1.ForwardingMethod
		networks []netip.Prefix
		want     int
	}{
		"direct routing":                    {method: v1alpha1.ForwardingMethodDR, networks: directorsNetwork, want: 1},
		"a method that its address decides": {networks: directorsNetwork},
		"Node, while directors are unknown": {method: v1alpha1.ForwardingMethodNode},
	} {
		s := podSnapshot(makePod("p"))
		s.VirtualServers[0].Spec.ForwardingMethod, s.Networks = tc.method, tc.networks
		if got := Preparations(s)["p"]; len(got) != tc.want {
			t.Errorf("%s: the pod gets the VIPs %v, want %d", name, got, tc.want)
		}
	}
}

func TestWhichRemotePodsTheNodesClientsUse(t *testing.T) {
	local := makePod("local", "10.244.1.1")
	unready := endpointOf(&local, http)
	unready.Ready = false
	s := serviceSnapshot([]Pod{local}, unready)
	s.Networks = directorsNetwork
	s.VirtualServers[0].Annotations = map[string]string{v1alpha1.AnnotationDrainedServers: "10.244.2.3"}
	s.VirtualServers[0].Spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
	view := AgentView{Health: everythingUp, Remote: map[types.NamespacedName][]endpointslice.Endpoint{webService: {
		endpointAt("10.244.2.2", http),
		endpointAt("10.244.2.1", http),
		endpointAt("10.244.2.2", http), // An endpoint can be in two slices.
		endpointAt("10.244.2.3", http),
		endpointAt("fd00:244::1", http),
		endpointAt("127.0.0.1", http),
		endpointAt("10.244.2.4", endpointslice.Port{Protocol: netstate.UDP, Number: 53}),
	}}}
	var got []string
	for _, backend := range ForNode(s, view).Services[testWeb].Remote {
		got = append(got, backend.Addr.String())
	}
	if want := []string{"10.244.2.1", "10.244.2.2"}; !slices.Equal(got, want) {
		t.Errorf("remote pods = %v, want %v", got, want)
	}
}
