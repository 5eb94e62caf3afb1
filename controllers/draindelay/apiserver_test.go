//go:build envtest

package draindelay

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// No kubelet runs, so an evicted pod stays until the controller deletes it.
func TestDrainWithAPIServer(t *testing.T) {
	api, ctx := apiserver.New(t), t.Context()
	check := (&site{t: t}).check
	owner, node := makeOwner(), makeNode("a")
	for _, object := range []client.Object{
		&corev1.Namespace{Name: namespace}, owner, node, makeNode("b"), makePool("one", map[string]string{"pool": "one"}),
	} {
		check(api.Client.Create(ctx, object))
	}
	for _, name := range []string{"a", "b"} {
		d := makeDirector(name)
		check(api.Client.Create(ctx, d))
		d.Status = makeDirector(name).Status
		check(api.Client.Status().Update(ctx, d))
	}
	mgr, err := manager.New(api.Config, manager.Options{Scheme: api.Scheme, Metrics: server.Options{BindAddress: "0"}})
	check(err)
	var silent atomic.Bool
	recorder := events.NewFakeRecorder(10)
	c := &Controller{
		Client: mgr.GetClient(), Live: api.Client, Installation: director.Installation{Reader: mgr.GetClient(), Namespace: namespace, PodUID: owner.UID},
		Node: "a", Delay: delay, Address: "127.0.0.1:7958", WarmCandidate: func(string) bool { return !silent.Load() }, Events: recorder, Now: time.Now,
	}
	check(c.SetupWithManager(mgr))
	var running sync.WaitGroup
	running.Go(func() { _ = mgr.Start(ctx) })
	t.Cleanup(running.Wait)
	await := func(what string, done func() bool) {
		t.Helper()
		if wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) { return done(), nil }) != nil {
			t.Fatalf("timed out waiting for %s", what)
		}
	}

	pod := &corev1.Pod{}
	exists := func() bool {
		return api.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: podName(owner)}, pod) == nil
	}
	await("the pod", exists)
	pod.Status.Phase = corev1.PodRunning
	check(api.Client.Status().Update(ctx, pod))
	silent.Store(true)
	node.Spec.Unschedulable = true
	check(api.Client.Update(ctx, node))
	check(api.Client.SubResource("eviction").Create(ctx, pod, &policyv1.Eviction{}))
	await("the event", func() bool {
		if answer := answerOf(c); answer != answerHold {
			t.Fatalf("answer %s without a successor", answer)
		}
		return len(recorder.Events) > 0
	})
	if !exists() || time.Since(evictedAt(pod)).Abs() > time.Minute {
		t.Errorf("evicted at %s", evictedAt(pod))
	}
	silent.Store(false)
	await("the release", func() bool { return answerOf(c) == answerRelease })
	node.Status.Conditions[0].Status = corev1.ConditionUnknown
	check(api.Client.Status().Update(ctx, node))
	await("the deletion of the pod", func() bool { return !exists() })
}
