package snapshot

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func storeOf(objects ...client.Object) *NodeStore {
	store := NewNodeStore()
	for _, object := range objects {
		store.Set(object)
	}
	return store
}

func TestNodeStoreSummarizesDirectors(t *testing.T) {
	var s plan.Snapshot
	storeOf(
		snapshottest.Director("lb-1", "default", "192.168.11.2", "fd00:11::2", metav1.ConditionTrue),
		snapshottest.Director("lb-2", "default", "192.168.11.3", "", metav1.ConditionFalse),
		snapshottest.Director("lb-3", "default", "192.168.11.4", "", ""),
		snapshottest.Director("lb-4", "default", "", "", metav1.ConditionTrue),
		snapshottest.Director("lb-5", "another", "192.168.11.5", "", metav1.ConditionTrue),
	).addTo(&s, &Site{}, "default")
	want := map[netip.Addr]string{}
	for text, name := range map[string]string{"192.168.11.2": "lb-1", "fd00:11::2": "lb-1", "192.168.11.3": "lb-2", "192.168.11.4": "lb-3"} {
		want[netip.MustParseAddr(text)] = name
	}
	if diff := cmp.Diff(want, s.Directors, addresses); diff != "" {
		t.Errorf("addresses (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[string]string{"lb-2": "KernelError", "lb-3": "Starting"}, s.UnreadyDirectors); diff != "" {
		t.Errorf("starting (-want +got):\n%s", diff)
	}
}

func TestNodeStoreNetworksFollowChanges(t *testing.T) {
	agent, director := snapshottest.Agent("node-1"), snapshottest.Director("node-2", "default", "192.0.2.2", "", metav1.ConditionTrue)
	agent.Status.Addresses = []string{"198.51.100.1/24", "192.0.2.1/24", "10.0.0.1/32", "fe80::1/64"}
	director.Status.Addresses = []string{"192.0.2.2/24"}
	store := storeOf(agent, director, snapshottest.Agent("node-3"))
	check := func(want string) {
		t.Helper()
		if got := fmt.Sprint(store.AllNetworks(), store.Networks()); got != want {
			t.Errorf("networks = %s, want %s", got, want)
		}
	}
	check("[192.0.2.0/24 198.51.100.0/24] map[node-1:[198.51.100.0/24 192.0.2.0/24] node-2:[192.0.2.0/24]]")
	store.Delete(agent)
	check("[192.0.2.0/24] map[node-2:[192.0.2.0/24]]")
	store.Delete(director)
	check("[] map[]")
}

func TestNodeStoreReportsWhenPoolChangesToMarks(t *testing.T) {
	ipvs := func(name string) *v1alpha1.Director {
		director := snapshottest.Director(name, "default", "", "", metav1.ConditionTrue)
		director.Status.KubeProxyMode = v1alpha1.KubeProxyIPVS
		return director
	}
	store := NewNodeStore()
	got := []string{
		store.update(ipvs("lb-1"), true).wholePool, store.update(ipvs("lb-2"), true).wholePool,
		store.update(ipvs("lb-1"), false).wholePool, store.update(ipvs("lb-2"), false).wholePool,
	}
	if diff := cmp.Diff([]string{"default", "", "", "default"}, got); diff != "" {
		t.Errorf("wholePool of each change (-want +got):\n%s", diff)
	}
}

func TestDirectorAffectsServersWithItsAddresses(t *testing.T) {
	vip, other := snapshottest.Server("vip", "192.168.11.3"), snapshottest.Server("other", "192.168.11.201")
	sending := snapshottest.Server("sending", "192.168.11.202")
	sending.Spec.RealServers[0].Address = "192.168.11.2"
	before := snapshottest.Director("lb-1", "default", "192.168.11.2", "", metav1.ConditionFalse)
	for name, tc := range map[string]struct {
		after *v1alpha1.Director
		want  []string
	}{
		"nothing":         {after: snapshottest.Director("lb-1", "default", "192.168.11.2", "", metav1.ConditionFalse)},
		"an address":      {after: snapshottest.Director("lb-1", "default", "192.168.11.3", "", metav1.ConditionFalse), want: []string{"192.168.11.3", "192.168.11.202"}},
		"an IPv6 address": {after: snapshottest.Director("lb-1", "default", "192.168.11.2", "fd00:11::2", metav1.ConditionFalse), want: []string{"192.168.11.202"}},
		"readiness":       {after: snapshottest.Director("lb-1", "default", "192.168.11.2", "", metav1.ConditionTrue), want: []string{"192.168.11.202"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := read(t, 0, snapshottest.Cluster(vip, other, sending, before)...)
			wantAffected(t, c.Set(t.Context(), tc.after).Keys, tc.want...)
		})
	}
}

func TestNodeStoreReservesNodeAddresses(t *testing.T) {
	node := func(name string, addresses ...corev1.NodeAddress) *corev1.Node {
		return &corev1.Node{Name: name, Status: corev1.NodeStatus{Addresses: addresses}}
	}
	internal := func(addr string) corev1.NodeAddress {
		return corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: addr}
	}
	// Both directors have a VIP on their announcement interface, which the kubelet mistakes for the
	// node's own address.
	peer := snapshottest.Director("lb-2", "default", "192.168.11.2", "", metav1.ConditionTrue)
	peer.Status.Addresses = []string{"192.168.11.2/24", "10.9.0.2/16"}
	agent := snapshottest.Agent("web-1")
	agent.Status.Addresses = []string{"192.168.11.31/24", "192.168.11.50/24"}
	store := storeOf(
		node("lb-1", internal("fd00:11::200")), node("lb-2", internal("192.168.11.2"), internal("fd00:11::201")), peer,
		node("web-1", internal("192.168.11.31"), corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: "203.0.113.7"}), agent,
		node("web-2", internal("192.168.11.32"), corev1.NodeAddress{Type: corev1.NodeHostName, Address: "web-2"}),
	)
	want := map[netip.Addr]string{}
	for text, name := range map[string]string{
		"192.168.11.2": "lb-2", "10.9.0.2": "lb-2", "192.168.11.31": "web-1", "192.168.11.50": "web-1", "203.0.113.7": "web-1", "192.168.11.32": "web-2",
	} {
		want[netip.MustParseAddr(text)] = "an address of node " + name
	}
	want[netip.MustParseAddr("192.168.11.1")] = "a gateway of node lb-1"
	var s plan.Snapshot
	store.addTo(&s, new(siteOfDefault()), "default")
	if diff := cmp.Diff(want, s.Reserved, addresses); diff != "" {
		t.Errorf("reserved (-want +got):\n%s", diff)
	}
}

func TestNewNodeAddressAffectsItsVIP(t *testing.T) {
	c := read(t, 0, snapshottest.Cluster(snapshottest.Server("web", "192.168.11.50"), snapshottest.Server("mail", "192.168.11.51"))...)
	agent := snapshottest.Agent("web-3")
	agent.Status.Addresses = []string{"192.168.11.3/24", "192.168.11.50/24"}
	wantAffected(t, c.Set(t.Context(), agent).Keys, "192.168.11.50")
	wantAffected(t, c.Set(t.Context(), agent.DeepCopy()).Keys)
	wantAffected(t, c.Delete(t.Context(), agent).Keys, "192.168.11.50")
}

func TestDirectorAffectsServersWithSourceRanges(t *testing.T) {
	restricted := snapshottest.Server("restricted", "192.168.11.202")
	restricted.Spec.SourceRanges = append(restricted.Spec.SourceRanges, "10.0.0.0/8")
	c := read(t, 0, snapshottest.Cluster(restricted, snapshottest.Server("open", "192.168.11.201"))...)
	joining := snapshottest.Director("lb-2", "default", "192.168.11.2", "", metav1.ConditionTrue)
	wantAffected(t, c.Set(t.Context(), joining).Keys, "192.168.11.202")
}
