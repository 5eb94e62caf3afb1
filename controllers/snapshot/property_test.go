package snapshot

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// addressPool is small, so that the addresses of VIPs, real servers, nodes, pods and directors
// often collide.
var addressPool = []string{"192.168.11.2", "192.168.11.3", "192.168.11.4", "192.168.11.200", "192.168.11.201"}

// follower maintains a Cluster and the plans of all keys from events only.
type follower struct {
	cluster *Cluster
	reader  *snapshottest.Reader
	plans   map[Key]planned
	version int64
}

type planned struct {
	Desired    plan.Desired
	Rejections []plan.Rejection
}

// set applies a change as the API server and a cache would, and returns the affected plans.
func (f *follower) set(t *rapid.T, now client.Object) Affected {
	f.version++
	now.SetGeneration(f.version)
	switch after := now.(type) {
	case *corev1.Pod:
		return changed(f, after, &corev1.Pod{}, func(before, after *corev1.Pod) Keys { return f.cluster.podChanged(t.Context(), before, after) })
	case *discoveryv1.EndpointSlice:
		return changed(f, after, &discoveryv1.EndpointSlice{}, func(before, after *discoveryv1.EndpointSlice) Keys {
			return f.cluster.sliceChanged(before, after)
		})
	case *v1alpha1.RealServerNode:
		return changed(f, after, &v1alpha1.RealServerNode{}, func(before, after *v1alpha1.RealServerNode) Keys {
			affected := f.cluster.preparationsChanged(t.Context(), before, after)
			if after == nil {
				maps.Copy(affected, f.cluster.Delete(t.Context(), before).Keys)
			} else {
				maps.Copy(affected, f.cluster.Set(t.Context(), after).Keys)
			}
			return affected
		})
	}
	if rapid.IntRange(0, 3).Draw(t, "deleted") == 0 {
		f.reader.Delete(now)
		return f.cluster.Delete(t.Context(), now)
	}
	f.reader.Set(now)
	return f.cluster.Set(t.Context(), now)
}

func changed[T any, P interface {
	*T
	client.Object
}](f *follower, after, before P, affected func(before, after P) Keys) Affected {
	if f.reader.Get(context.Background(), client.ObjectKeyFromObject(after), before) != nil {
		before = nil
	}
	if len(after.GetFinalizers()) > 0 { // withDeletion uses a finalizer to mark a deletion.
		f.reader.Delete(after)
		after = nil
	} else {
		f.reader.Set(after)
	}
	if before == nil && after == nil {
		return Affected{}
	}
	return Affected{Keys: affected(before, after)}
}

func planOf(t *rapid.T, c *Cluster, key Key) planned {
	s, missing, err := c.Snapshot(t.Context(), siteOfNode1(), key.Pool, key.Key)
	if err != nil || missing != 0 {
		t.Fatalf("missing %b, %v", missing, err)
	}
	desired, rejections := plan.For(s)
	return planned{desired, rejections}
}

func siteOfNode1() Site {
	site := siteOfDefault()
	site.Node = "node-1"
	return site
}

func allKeys() []Key {
	var all []Key
	for _, pool := range []string{"default", "another"} {
		for _, text := range addressPool {
			all = append(all, Key{pool, netstate.Key{Addr: netip.MustParseAddr(text)}})
		}
	}
	return all
}

// After any sequence of events, the Cluster equals a freshly read one, and every key whose plan
// changed was reported as affected.
func TestEventsMatchFreshRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		reader := snapshottest.NewReader(indexes, snapshottest.Cluster()...)
		f := &follower{reader: reader, plans: map[Key]planned{}}
		var err error
		if f.cluster, err = Read(t.Context(), reader, all); err != nil {
			t.Fatal(err)
		}
		for _, key := range allKeys() {
			f.plans[key] = planOf(t, f.cluster, key)
		}
		for range rapid.IntRange(1, 12).Draw(t, "events") {
			affected := f.set(t, drawObject(t))
			fresh, err := Read(t.Context(), reader, all)
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range allKeys() {
				if _, ok := affected.Keys[key]; ok || affected.Pool == key.Pool {
					f.plans[key] = planOf(t, f.cluster, key)
				}
				kept, _, _ := f.cluster.Snapshot(t.Context(), siteOfNode1(), key.Pool, key.Key)
				read, _, _ := fresh.Snapshot(t.Context(), siteOfNode1(), key.Pool, key.Key)
				if diff := cmp.Diff(read, kept, addresses, cmpopts.EquateEmpty()); diff != "" {
					t.Fatalf("%v (-fresh read +updated by events):\n%s", key, diff)
				}
				if diff := cmp.Diff(planOf(t, fresh, key), f.plans[key], addresses, cmpopts.EquateEmpty()); diff != "" {
					t.Fatalf("%v has a stale plan (-want +got):\n%s", key, diff)
				}
			}
		}
	})
}

func drawObject(t *rapid.T) client.Object {
	number := rapid.IntRange(1, 3).Draw(t, "number")
	kinds := map[string]func(*rapid.T, int) client.Object{
		"VirtualServer": drawServer, "DirectorPool": drawPool, "Director": drawDirector, "Node": drawNode,
		"Namespace": drawNamespace, "Pod": drawPod, "EndpointSlice": drawSlice, "RealServerNode": drawAgent,
	}
	return kinds[rapid.SampledFrom([]string{
		"VirtualServer", "VirtualServer", "VirtualServer", "DirectorPool", "Director", "Node", "Namespace", "Pod", "EndpointSlice", "RealServerNode",
	}).Draw(t, "kind")](t, number)
}

func drawAddress(t *rapid.T) string { return rapid.SampledFrom(addressPool).Draw(t, "address") }

func drawServer(t *rapid.T, number int) client.Object {
	name := fmt.Sprintf("vs-%d", number)
	vip := v1alpha1.IPAddress(drawAddress(t))
	var vs *v1alpha1.VirtualServer
	switch rapid.IntRange(0, 3).Draw(t, "real servers") {
	case 0:
		vs = snapshottest.WithSelector(name, "web", vip)
	case 1:
		vs = snapshottest.WithService(name, "web", vip)
	default:
		vs = snapshottest.Server(name, vip)
		vs.Spec.RealServers[0].Address = v1alpha1.IPAddress(drawAddress(t))
	}
	if other := v1alpha1.IPAddress(drawAddress(t)); other != vip && rapid.Bool().Draw(t, "two addresses") {
		vs.Spec.Addresses = append(vs.Spec.Addresses, other)
	}
	if rapid.IntRange(0, 4).Draw(t, "pool") == 0 {
		vs.Spec.DirectorPoolName = "another"
	}
	vs.CreationTimestamp = metav1.NewTime(time.Unix(int64(number), 0))
	vs.Spec.Ports[0].Port = int32(rapid.IntRange(80, 81).Draw(t, "port"))
	return vs
}

func drawPool(t *rapid.T, number int) client.Object {
	pool := snapshottest.Cluster()[1].(*v1alpha1.DirectorPool)
	pool.Name = map[bool]string{true: "default", false: "another"}[number > 1]
	if rapid.Bool().Draw(t, "guard") {
		pool.Spec.Guard = v1alpha1.GuardDisabled
	}
	if rapid.Bool().Draw(t, "selects") {
		pool.Spec.Allow[0].NamespaceSelector = metav1.LabelSelector{MatchLabels: map[string]string{"team": "a"}}
	}
	return pool
}

func drawDirector(t *rapid.T, number int) client.Object {
	ready := rapid.SampledFrom([]metav1.ConditionStatus{"", metav1.ConditionTrue, metav1.ConditionFalse}).Draw(t, "ready")
	director := snapshottest.Director(fmt.Sprintf("node-%d", number), "default", drawAddress(t), "", ready)
	director.Status.Addresses = drawHostAddresses(t)
	if rapid.IntRange(0, 3).Draw(t, "kube-proxy") == 0 {
		director.Status.KubeProxyMode = v1alpha1.KubeProxyIPVS
	}
	return director
}

// drawHostAddresses draws the status.addresses of a director or an agent.
func drawHostAddresses(t *rapid.T) []string {
	if rapid.Bool().Draw(t, "reports addresses") {
		return []string{drawAddress(t) + "/24"}
	}
	return nil
}

func drawNode(t *rapid.T, number int) client.Object {
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("node-%d", number)}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: drawAddress(t)}}
	if state := rapid.SampledFrom([]string{"", "Drained", "nonsense"}).Draw(t, "state"); state != "" {
		node.Annotations = map[string]string{v1alpha1.AnnotationState: state}
	}
	return node
}

func drawNamespace(t *rapid.T, _ int) client.Object {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: "shop", Labels: map[string]string{"team": rapid.SampledFrom([]string{"a", "b"}).Draw(t, "team")},
	}}
}

// withDeletion marks one object in four for deletion.
func withDeletion[T client.Object](t *rapid.T, object T) T {
	if rapid.IntRange(0, 3).Draw(t, "deleted") == 0 {
		object.SetFinalizers([]string{"test.example/gone"})
	}
	return object
}

func drawPod(t *rapid.T, number int) client.Object {
	pod := snapshottest.Pod(fmt.Sprintf("web-%d", number), rapid.SampledFrom([]string{"web", "mail"}).Draw(t, "app"), fmt.Sprintf("node-%d", number), drawAddress(t))
	pod.Spec.HostNetwork = rapid.Bool().Draw(t, "host network")
	return withDeletion(t, pod)
}

func drawSlice(t *rapid.T, number int) client.Object {
	endpoint := snapshottest.EndpointOf(snapshottest.Pod(fmt.Sprintf("web-%d", number), "web", fmt.Sprintf("node-%d", number), drawAddress(t)))
	if rapid.Bool().Draw(t, "bare") {
		endpoint.TargetRef = nil
	}
	return withDeletion(t, snapshottest.Slice(fmt.Sprintf("slice-%d", number), rapid.SampledFrom([]string{"web", "mail"}).Draw(t, "service"), endpoint))
}

func drawAgent(t *rapid.T, number int) client.Object {
	agent := snapshottest.Agent(fmt.Sprintf("node-%d", number))
	agent.Status.Addresses = drawHostAddresses(t)
	for i := 1; i <= 3; i++ {
		if rapid.Bool().Draw(t, "forwards") {
			agent.Status.VirtualServers = append(agent.Status.VirtualServers, fmt.Sprintf("shop/vs-%d", i))
		}
		if rapid.Bool().Draw(t, "has pod") {
			agent.Status.HandedOnPods = append(agent.Status.HandedOnPods, fmt.Sprintf("uid-web-%d", i))
		}
		if rapid.Bool().Draw(t, "prepared") {
			agent.Status.Pods = append(agent.Status.Pods, v1alpha1.PreparedPod{
				UID: string(types.UID(fmt.Sprintf("uid-web-%d", i))), PodAddresses: addressPool[:3], Addresses: []string{drawAddress(t)},
			})
		}
	}
	return withDeletion(t, agent)
}
