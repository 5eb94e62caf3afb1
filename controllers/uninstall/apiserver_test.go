//go:build envtest

package uninstall

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

const (
	namespace = "lvs-operator-system"
	// agentsName is the name of the real-server agents' DaemonSet.
	agentsName = "lvs-operator-realserver"
)

// fakeMember cleans up for both a director and its agent. joined is closed when it joins a pool.
type fakeMember struct {
	api    client.Client
	joined chan struct{}
	pool   string
}

func (l *fakeMember) Join(pool v1alpha1.DirectorPool, _ map[string]string) {
	l.pool = pool.Name
	close(l.joined)
}
func (l *fakeMember) PoolName() string      { return l.pool }
func (l *fakeMember) NeedsCleanup() bool    { return l.pool != "" }
func (l *fakeMember) MembershipKnown() bool { return true }
func (l *fakeMember) Leave(ctx context.Context) error {
	if l.pool == "" {
		return nil
	}
	l.pool = ""
	node := realServerNode("w-1")
	if err := l.api.Get(ctx, client.ObjectKeyFromObject(node), node); err != nil {
		return err
	}
	node.Status.Pods = nil
	return errors.Join(l.api.Status().Update(ctx, node), l.api.Delete(ctx, directorOn("lb-1")))
}

// Run uses only the permissions of the uninstall Job, against a real Membership controller.
func TestUninstallWithJobRBAC(t *testing.T) {
	apiServer := apiserver.New(t)
	admin, scheme, api := apiServer.Config, apiServer.Scheme, apiServer.Client
	log.SetLogger(logr.Discard())
	pod := populate(t, api)
	member := &fakeMember{api: api, joined: make(chan struct{})}
	runMembership(t, admin, scheme, &director.Membership{Node: "lb-1", Member: member, Now: time.Now}, pod)
	select {
	case <-member.joined:
	case <-time.After(time.Minute):
		t.Fatal("timed out waiting for the director to join a pool")
	}
	job, err := client.New(asJob(admin), client.Options{Scheme: scheme})
	if err != nil {
		t.Fatal(err)
	}
	var output strings.Builder
	err = Run(t.Context(), Options{
		Client: job, DaemonSet: client.ObjectKey{Namespace: namespace, Name: setName.Name},
		Agents: client.ObjectKey{Namespace: namespace, Name: agentsName}, Timeout: time.Minute, Progress: &output,
	})
	if err != nil {
		t.Fatalf("%v, after\n%s", err, output.String())
	}
	t.Log(output.String())
	if strings.Contains(output.String(), "Leases were not deleted") {
		t.Error("the Job may not delete Leases")
	}
	var leases coordinationv1.LeaseList
	if err := api.List(t.Context(), &leases, client.InNamespace(namespace)); err != nil || len(leases.Items) != 0 {
		t.Errorf("%v, and Leases %v are left", err, leases.Items)
	}
}

// populate creates a cluster with a director and a real server, and returns the director's pod.
func populate(t *testing.T, api client.Client) *corev1.Pod {
	t.Helper()
	labels := map[string]string{"app": "director"}
	template := corev1.PodSpec{Containers: []corev1.Container{{Name: "director", Image: "director"}}}
	set := &appsv1.DaemonSet{Namespace: namespace, Name: setName.Name}
	set.Spec.Selector = &metav1.LabelSelector{MatchLabels: labels}
	set.Spec.Template = corev1.PodTemplateSpec{Labels: labels, Spec: template}
	agents := set.DeepCopy()
	agents.Name = agentsName
	selecting := pool("one", "")
	selecting.Spec.NodeSelector.MatchLabels = map[string]string{"role": "lb"}
	objects := append([]client.Object{
		&corev1.Namespace{Name: namespace},
		&corev1.Node{Name: "lb-1", Labels: map[string]string{"role": "lb"}},
		set, agents, selecting, directorOn("lb-1"), lease(namespace, "one-0", ""), lease(namespace, "gone-3", "lb-1"),
	}, apiserver.Manifests(t, namespace, "uninstall/rbac.yaml")...)
	for _, object := range objects {
		if object.GetNamespace() == "" {
			object.SetNamespace(namespace)
		}
		if err := api.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	node := realServerNode("w-1", "192.0.2.1")
	status := node.Status
	if err := api.Create(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	node.Status = status
	if err := api.Status().Update(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	pod := &corev1.Pod{Namespace: namespace, Name: "director-x", OwnerReferences: []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "DaemonSet", Name: set.Name, UID: set.UID, Controller: new(true)},
	}, Spec: template}
	if err := api.Create(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

// asJob returns a configuration that impersonates the Job's service account.
func asJob(admin *rest.Config) *rest.Config {
	c := rest.CopyConfig(admin)
	c.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:" + namespace + ":lvs-operator-uninstall",
		Groups:   []string{"system:authenticated", "system:serviceaccounts"},
	}
	return c
}

// runMembership runs a Membership controller until the test ends.
func runMembership(t *testing.T, admin *rest.Config, scheme *runtime.Scheme, m *director.Membership, pod *corev1.Pod) {
	t.Helper()
	mgr, err := manager.New(admin, manager.Options{
		Scheme: scheme, Metrics: server.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: new(true)},
	})
	if err != nil {
		t.Fatal(err)
	}
	m.Reader = mgr.GetClient()
	m.Installation = director.Installation{Reader: mgr.GetClient(), Namespace: namespace, PodUID: pod.UID}
	if err := m.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	apiserver.Run(t, mgr)
}
