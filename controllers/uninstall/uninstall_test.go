package uninstall

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/election"
)

var setName = types.NamespacedName{Namespace: "lvs", Name: "lvs-operator-director"}

func daemonSet() *appsv1.DaemonSet {
	return &appsv1.DaemonSet{Namespace: setName.Namespace, Name: setName.Name, UID: "set"}
}

func pool(name, mark string) *v1alpha1.DirectorPool {
	p := &v1alpha1.DirectorPool{Name: name, Annotations: map[string]string{"a": "b"}}
	if mark != "" {
		p.Annotations[v1alpha1.AnnotationRemoval] = mark
	}
	return p
}

func directorOn(node string) *v1alpha1.Director {
	return &v1alpha1.Director{Name: node, Spec: v1alpha1.DirectorSpec{NodeName: node, DirectorPoolName: "one"}}
}

// lease returns an election Lease, or an unrelated one if name is "other".
func lease(namespace, name, holder string) *coordinationv1.Lease {
	l := &coordinationv1.Lease{Namespace: namespace, Name: name}
	if name != "other" {
		l.Annotations = map[string]string{election.EpochAnnotation: "7"}
	}
	if holder != "" {
		l.Spec.HolderIdentity = &holder
	}
	return l
}

func makeNode(name string, labels map[string]string) *corev1.Node {
	return &corev1.Node{Name: name, Labels: labels}
}

func realServerNode(node string, vips ...string) *v1alpha1.RealServerNode {
	return &v1alpha1.RealServerNode{
		Name: node, Spec: v1alpha1.RealServerNodeSpec{NodeName: node},
		Status: v1alpha1.RealServerNodeStatus{Pods: []v1alpha1.PreparedPod{{UID: "x", Addresses: vips}}},
	}
}

// cluster returns a fake API server.
func cluster(t *testing.T, objects ...client.Object) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build()
}

func marks(t *testing.T, api client.Client) string {
	t.Helper()
	var pools v1alpha1.DirectorPoolList
	if err := api.List(context.Background(), &pools); err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, p := range pools.Items {
		if p.Annotations["a"] != "b" {
			t.Errorf("DirectorPool %s lost an annotation", p.Name)
		}
		all = append(all, p.Name+"="+p.Annotations[v1alpha1.AnnotationRemoval])
	}
	return strings.Join(all, " ")
}

// Run waits until the manager removes the labels, or for strayTimeout.
func TestUninstallWaitsForManagerLabels(t *testing.T) {
	for name, manager := range map[string]bool{"with a manager": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				chosen := makeNode("lb-1", map[string]string{"role": "lb"})
				chosen.Annotations = map[string]string{v1alpha1.AnnotationChosenDirector: "true"}
				api := cluster(t, daemonSet(), pool("one", ""), chosen)
				if manager {
					time.AfterFunc(10*time.Second, func() {
						if err := api.Update(context.Background(), makeNode("lb-1", nil)); err != nil {
							t.Error(err)
						}
					})
				}
				var output strings.Builder
				start := time.Now()
				if err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Timeout: 5 * time.Minute, Progress: &output}); err != nil {
					t.Fatal(err)
				}
				want, wait := "All nodes are cleaned up.", 10*time.Second
				if !manager {
					want, wait = "No manager removed the director labels from lb-1", strayTimeout
				}
				if !strings.Contains(output.String(), want) || time.Since(start) < wait {
					t.Errorf("after %s the output is %q, want %q after %s", time.Since(start), output.String(), want, wait)
				}
			})
		})
	}
}

func TestUninstallMarksPoolsAndWaitsForDirectorsAndThenForPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := cluster(t, daemonSet(), pool("one", ""), pool("two", "earlier"), directorOn("lb-1"), directorOn("lb-2"),
			makeNode("lb-1", nil), makeNode("lb-2", nil), realServerNode("w-1", "192.0.2.1"), realServerNode("w-2"))
		var output strings.Builder
		ended := make(chan error, 1)
		go func() {
			ended <- Run(t.Context(), Options{Client: api, DaemonSet: setName, Timeout: 5 * time.Minute, Progress: &output})
		}()
		steps := []struct {
			change func() error
			want   string
		}{
			{func() error { return nil }, "directors remain on lb-1, lb-2; pods have VIPs on w-1"},
			{func() error { return api.Create(t.Context(), pool("late", "")) }, "DirectorPool late is marked for removal."},
			{func() error {
				return errors.Join(api.Delete(t.Context(), directorOn("lb-1")), api.Delete(t.Context(), directorOn("lb-2")))
			}, "\npods have VIPs on w-1\n"},
			{func() error {
				// The agent no longer lists a VIP, but has not removed it yet.
				busy := realServerNode("w-3")
				busy.Status.Counts = &v1alpha1.RealServerNodeCounts{NetworkNamespaces: new(int32(1))}
				return errors.Join(api.Create(t.Context(), busy), api.Delete(t.Context(), realServerNode("w-1")))
			}, "\npods have VIPs on w-3\n"},
			{func() error { return api.Delete(t.Context(), realServerNode("w-3")) }, "All nodes are cleaned up."},
		}
		for i, step := range steps {
			synctest.Wait()
			select {
			case err := <-ended:
				t.Fatalf("step %d: ended early: %v", i, err)
			default:
			}
			if err := step.change(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * pollInterval)
			synctest.Wait()
			if !strings.Contains(output.String(), step.want) {
				t.Errorf("step %d: output\n%s\nlacks %q", i, output.String(), step.want)
			}
		}
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if got, want := marks(t, api), "late=set one=set two=set"; got != want {
			t.Errorf("marks are %q, want %q", got, want)
		}
		if got := strings.Count(output.String(), "directors remain"); got != 1 {
			t.Errorf("an unchanged state was printed %d times:\n%s", got, output.String())
		}
	})
}

func TestUninstallNamesRemainingNodes(t *testing.T) {
	for name, tc := range map[string]struct {
		objects []client.Object
		broken  error
		want    []string
		after   time.Duration
	}{
		"a node that is down": {
			objects: []client.Object{daemonSet(), pool("one", ""), directorOn("lb-2"), makeNode("lb-2", nil)},
			want:    []string{"5m0s", "directors remain on lb-2", "director cleanup", "--no-hooks", "lvs-operator.io/removal-"}, after: 5 * time.Minute,
		},
		"pods of a node that is down": {
			objects: []client.Object{daemonSet(), realServerNode("w-1", "192.0.2.1")},
			want:    []string{"pods have VIPs on w-1"}, after: 5 * time.Minute,
		},
		"a node that is down and a deleted node, without a pool": {
			objects: []client.Object{daemonSet(), directorOn("lb-1"), directorOn("lb-2"), makeNode("lb-2", nil)},
			want:    []string{"directors remain on lb-2", "nodes that do not exist: lb-1"}, after: 5 * time.Minute,
		},
		"no DaemonSet": {
			objects: []client.Object{pool("one", ""), directorOn("lb-1"), makeNode("lb-1", nil)},
			want:    []string{"lvs/lvs-operator-director does not exist", "lb-1", "director cleanup"},
		},
		"the API server denies requests": {
			objects: []client.Object{daemonSet()}, broken: errors.New("forbidden"),
			want: []string{"forbidden"}, after: 5 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := interceptor.NewClient(cluster(t, tc.objects...), interceptor.Funcs{
					List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
						if tc.broken != nil {
							return tc.broken
						}
						return c.List(ctx, into, options...)
					},
				})
				start := time.Now()
				var output strings.Builder
				err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Timeout: 5 * time.Minute, Progress: &output})
				if !errors.Is(err, ErrIncomplete) || time.Since(start) != tc.after {
					t.Fatalf("%v after %s, want ErrIncomplete after %s", err, time.Since(start), tc.after)
				}
				for _, want := range tc.want {
					if !strings.Contains(err.Error(), want) {
						t.Errorf("error %q does not contain %q", err, want)
					}
				}
			})
		})
	}
}

func TestUninstallWithNothingInstalled(t *testing.T) {
	var output strings.Builder
	if err := Run(t.Context(), Options{Client: cluster(t, pool("one", "")), DaemonSet: setName, Timeout: time.Minute, Progress: &output}); err != nil {
		t.Error(err)
	}
}

func TestUninstallIsInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var output strings.Builder
	err := Run(ctx, Options{Client: cluster(t, daemonSet(), directorOn("lb-1"), makeNode("lb-1", nil)), DaemonSet: setName, Timeout: time.Minute, Progress: &output})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
}

// The Directors' Nodes were deleted, or are not selected by the DaemonSet.
func TestUninstallSkipsStrayDirectors(t *testing.T) {
	ours := map[string]string{"role": "lb"}
	set := daemonSet()
	set.Spec.Template.Spec.NodeSelector = ours
	for name, tc := range map[string]struct {
		objects []client.Object
		want    string
		timeout time.Duration
		after   time.Duration
	}{
		"a node that does not exist": {
			objects: []client.Object{set, pool("one", ""), directorOn("lb-1")},
			want:    "nodes that no longer exist: lb-1.", timeout: 5 * time.Minute, after: strayTimeout,
		},
		"a node of another installation": {
			objects: []client.Object{set, pool("one", ""), directorOn("lb-1"), makeNode("lb-1", map[string]string{"role": "edge"})},
			want:    "the DaemonSet does not select: lb-1.", timeout: 5 * time.Minute, after: strayTimeout,
		},
		"a short timeout": {
			objects: []client.Object{set, pool("one", ""), directorOn("lb-1")},
			want:    "nodes that no longer exist: lb-1.", timeout: 20 * time.Second, after: 10 * time.Second,
		},
		"no DaemonSet": {
			objects: []client.Object{pool("one", ""), directorOn("lb-1")},
			want:    "nodes that no longer exist: lb-1.", timeout: 5 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var output strings.Builder
				err := Run(t.Context(), Options{Client: cluster(t, tc.objects...), DaemonSet: setName, Timeout: tc.timeout, Progress: &output})
				if err != nil || time.Since(start) != tc.after {
					t.Errorf("%v after %s, want no error after %s", err, time.Since(start), tc.after)
				}
				if !strings.Contains(output.String(), tc.want) || strings.Contains(output.String(), "All nodes are") {
					t.Errorf("output\n%s\nwant %q, and no claim that all nodes are clean", output.String(), tc.want)
				}
			})
		})
	}
}

// Otherwise, disabling agents or narrowing their selector would block the uninstallation.
func TestUninstallSkipsPodsWithoutAgent(t *testing.T) {
	agents := types.NamespacedName{Namespace: setName.Namespace, Name: "lvs-operator-realserver"}
	set := &appsv1.DaemonSet{Namespace: agents.Namespace, Name: agents.Name}
	set.Spec.Template.Spec.NodeSelector = map[string]string{"role": "web"}
	for name, objects := range map[string][]client.Object{
		"there are no agents":      {makeNode("w-1", nil)},
		"the node is not selected": {makeNode("w-1", map[string]string{"role": "db"}), set},
		"the node is gone too":     {set},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var output strings.Builder
				api := cluster(t, append(objects, daemonSet(), pool("one", ""), realServerNode("w-1", "192.0.2.1"))...)
				err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Agents: agents, Timeout: time.Minute, Progress: &output})
				if err != nil || time.Since(start) != 0 || !strings.Contains(output.String(), "no longer run a real-server agent: w-1.") {
					t.Errorf("%v after %s, output\n%s\nwant w-1 to be skipped at once, and named", err, time.Since(start), output.String())
				}
			})
		})
	}
}

// One director's Node was deleted while it runs, and the other's was just deselected.
func TestUninstallWaitsForLateDirectors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := daemonSet()
		set.Spec.Template.Spec.NodeSelector = map[string]string{"role": "lb"}
		api := cluster(t, set, pool("one", ""), directorOn("lb-1"), directorOn("lb-2"), makeNode("lb-2", nil))
		time.AfterFunc(45*time.Second, func() {
			if err := errors.Join(api.Delete(t.Context(), directorOn("lb-1")), api.Delete(t.Context(), directorOn("lb-2"))); err != nil {
				t.Error(err)
			}
		})
		var output strings.Builder
		err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Timeout: 5 * time.Minute, Progress: &output})
		if err != nil || !strings.HasSuffix(output.String(), "All nodes are cleaned up.\n") {
			t.Errorf("%v, output\n%s\nwant all nodes to be cleaned up", err, output.String())
		}
	})
}

func TestUninstallDeletesElectionLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := cluster(t, daemonSet(), pool("one", ""), directorOn("lb-9"), realServerNode("w-1", "192.0.2.1"),
			lease("lvs", "one-0", ""), lease("lvs", "one-7", "lb-1"), lease("lvs", "deleted-0", "lb-2"),
			lease("lvs", "one-1", "lb-9"), lease("lvs", "other", ""), lease("elsewhere", "one-0", ""))
		leases := func() (all []string) {
			var list coordinationv1.LeaseList
			if err := api.List(t.Context(), &list); err != nil {
				t.Error(err)
			}
			for _, l := range list.Items {
				all = append(all, l.Namespace+"/"+l.Name)
			}
			return all
		}
		time.AfterFunc(3*time.Minute, func() {
			if got := leases(); len(got) != 6 {
				t.Errorf("%v are left while pods have VIPs, want all", got)
			}
			if err := api.Delete(t.Context(), realServerNode("w-1")); err != nil {
				t.Error(err)
			}
		})
		var output strings.Builder
		if err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Timeout: 5 * time.Minute, Progress: &output}); err != nil {
			t.Fatal(err)
		}
		// The holder of one-1 was skipped, and may still be running.
		if diff := cmp.Diff([]string{"elsewhere/one-0", "lvs/one-1", "lvs/other"}, leases()); diff != "" {
			t.Errorf("Leases (-want +got):\n%s\nafter\n%s", diff, output.String())
		}
	})
}
