//go:build envtest

package servicestatus

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// TestConditionFollowsEachWatchedKind runs the controller with the manager's RBAC rules.
func TestConditionFollowsEachWatchedKind(t *testing.T) {
	s := apiserver.New(t)
	startController(t, s)
	ctx, api := t.Context(), s.Client
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	eventually := func(what string, done wait.ConditionWithContextFunc) {
		t.Helper()
		if err := wait.PollUntilContextTimeout(ctx, 50*time.Millisecond, time.Minute, true, done); err != nil {
			t.Fatalf("waiting for %s: %v", what, err)
		}
	}
	o := working()
	service, vs, slice, node := o.service, &o.servers[0], &o.slices[0], new(lossyNode("node-1"))
	expect := func(reason string) {
		t.Helper()
		eventually("the reason "+reason, func(ctx context.Context) (bool, error) {
			err := api.Get(ctx, client.ObjectKeyFromObject(service), service)
			got := meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionServiceReady)
			return got == nil && reason == "" || got != nil && got.Reason == reason, err
		})
	}
	report := func(status metav1.ConditionStatus, reason string) {
		t.Helper()
		vs.Status.Conditions = []metav1.Condition{condition("Ready", status, reason)}
		vs.Status.Conditions[0].ObservedGeneration = vs.Generation
		must(api.Status().Update(ctx, vs))
	}

	must(api.Create(ctx, service))
	service.Status = working().service.Status
	must(api.Status().Update(ctx, service))
	vs.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(service, corev1.SchemeGroupVersion.WithKind("Service"))}
	must(api.Create(ctx, vs))
	must(api.Create(ctx, slice))
	report("False", v1alpha1.ReasonAllRealServersDown)
	expect(v1alpha1.ReasonAllRealServersDown)
	report("True", v1alpha1.ReasonReady)
	expect(v1alpha1.ReasonReady)

	must(api.Create(ctx, node))
	node.Status = lossyNode("node-1").Status
	must(api.Status().Update(ctx, node))
	expect(v1alpha1.ReasonAnswersLost)
	eventually("a warning", func(ctx context.Context) (bool, error) {
		var events eventsv1.EventList
		err := api.List(ctx, &events, client.InNamespace("shop"))
		return slices.ContainsFunc(events.Items, func(e eventsv1.Event) bool {
			return e.Regarding.UID == service.UID && e.Type == corev1.EventTypeWarning && e.Reason == v1alpha1.ReasonAnswersLost
		}), err
	})
	node.Status.Conditions = nil
	must(api.Status().Update(ctx, node))
	expect(v1alpha1.ReasonReady)

	proxied(&o)
	must(api.Update(ctx, vs))
	expect(v1alpha1.ReasonPending)
	report("True", v1alpha1.ReasonReady)
	expect(v1alpha1.ReasonReady)
	must(api.Delete(ctx, slice))
	expect(v1alpha1.ReasonNoReadyEndpoints)

	if !meta.RemoveStatusCondition(&service.Status.Conditions, v1alpha1.ConditionAddressReady) {
		t.Fatal("the controller removed the allocator's condition")
	}
	must(api.Status().Update(ctx, service))
	expect("")
}

func startController(t *testing.T, s *apiserver.Server) {
	t.Helper()
	const namespace = "lvs-operator-system"
	log.SetLogger(logr.Discard())
	objects := []client.Object{
		&corev1.Namespace{Name: namespace}, &corev1.Namespace{Name: "shop"},
	}
	for _, object := range append(objects, apiserver.Manifests(t, namespace, "manager/rbac.yaml", "manager/admission-services.yaml")...) {
		if err := s.Client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	config := rest.CopyConfig(s.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:" + namespace + ":lvs-operator-manager"}
	mgr, err := manager.New(config, manager.Options{Scheme: s.Scheme, Metrics: server.Options{BindAddress: "0"}})
	if err != nil {
		t.Fatal(err)
	}
	c := &Controller{Client: mgr.GetClient(), Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now}
	if err := c.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	apiserver.Run(t, mgr)
}
