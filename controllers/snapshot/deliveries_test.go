package snapshot

import (
	"maps"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
)

func TestNodeAffectsOnlyItsOwnPodsAndThoseOfRivals(t *testing.T) {
	const dnsCache = "172.30.0.10/32"
	agent := func(name, address string) *v1alpha1.RealServerNode {
		node := snapshottest.Agent(name)
		node.Status.Addresses = []string{address, dnsCache}
		return node
	}
	director := &v1alpha1.Director{Name: "lb-9", Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}}
	director.Status.Address, director.Status.Addresses = "192.168.11.9", []string{"192.168.11.9/24"}
	c := mixedCluster(t, director, agent("node-1", "192.168.11.31/24"), agent("node-2", "192.168.11.32/24"),
		snapshottest.Pod("web-1", "web", "node-1", "10.0.0.1"), snapshottest.Pod("mail-1", "mail", "node-2", "10.0.0.2"))
	ofMailPod := []string{"192.168.11.202", "192.168.11.206"}
	wantNodes := func(want ...string) {
		t.Helper()
		s, _, err := c.Snapshot(t.Context(), siteOfDefault(), "default", keys(ofMailPod[0])[0])
		if got := slices.Sorted(maps.Keys(s.Nodes)); err != nil || !slices.Equal(got, want) {
			t.Errorf("the snapshot has the nodes %v, want %v: %v", got, want, err)
		}
	}

	wantAffected(t, c.Set(t.Context(), agent("new", "192.168.11.33/24")).Keys)
	wantNodes("node-2")
	rival := agent("new", "192.168.11.32/24")
	wantAffected(t, c.Set(t.Context(), rival).Keys, ofMailPod...)
	wantNodes("new", "node-2")
	wantAffected(t, c.Delete(t.Context(), rival).Keys, ofMailPod...)
	wantNodes("node-2")
}
