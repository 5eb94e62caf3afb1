//go:build rig

package rig

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestVLANWithoutNodeAddresses serves a range to which the nodes have only a link route.
func TestVLANWithoutNodeAddresses(t *testing.T) {
	const vip, addVLAN, route = "192.168.30.200", "link add link eth0 name eth0.30 up type vlan id 30", " 192.168.30.0/24 dev eth0.30"
	r := rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{vip}}}
	})
	rigtest.Sh(t, "", "modprobe 8021q")
	ipOn(t, network.Client, addVLAN, "address add 192.168.30.10/24 dev eth0.30")
	addNode := func(host network.Host, labels map[string]string) *rigtest.Node {
		node := r.AddNode(t, host, labels)
		ipOn(t, node.Name, addVLAN, "route add"+route)
		rigtest.Must(t, network.Sysctl(node.Name, "net.ipv4.conf.all.rp_filter=1"))
		return node
	}
	addDirector := func(n int) *rigtest.Node {
		node := addNode(network.Director(n), map[string]string{objects.DirectorLabel: "true"})
		r.Directors = append(r.Directors, node)
		node.Director.Start(t)
		return node
	}
	wantServed := func() {
		t.Helper()
		wantAnswers(t, vip+":8000", map[string]int{"web-a": 5, "web-b": 5})
		if got := rigtest.Get(t, network.Client, "http://"+vip+":8000/client"); got != "192.168.30.10" {
			t.Errorf("the pod sees the client %s, want its address in the VLAN", got)
		}
	}
	first := addDirector(1)
	worker := addNode(network.Worker(1), nil)
	worker.Manager.Start(t)
	serveService(t, r, "web", vip, map[string]*rigtest.Node{"web-a": first, "web-b": worker})
	wantServed()

	t.Log("the kernel of the first director stops answering, and must keep its route")
	second := addDirector(2)
	r.AwaitCandidates(t)
	wantServed()
	awaitLVS(t, "why svc/web", 0)

	t.Log("a director without the route hands over")
	r.AwaitHolder(t, first)
	ipOn(t, first.Name, "route delete"+route)
	r.AwaitHolder(t, second)
	ipOn(t, first.Name, "route add"+route)
	first.AwaitCondition(t, v1alpha1.ConditionInterfacesReady, v1alpha1.ReasonReady)
	wantServed()
}
