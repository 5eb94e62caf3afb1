//go:build envtest

package service

import (
	"context"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// own plays an operator that removes an annotation from its Service at every event. It counts the Service's changes.
func (c testCluster) own(name, annotation string) *atomic.Int64 {
	api, err := client.NewWithWatch(c.Config, client.Options{Scheme: c.Scheme})
	c.must(err)
	events, err := api.Watch(c.t.Context(), &corev1.ServiceList{}, client.MatchingFields{"metadata.name": name}, apiserver.FromVersion("0"))
	c.must(err)
	var changes atomic.Int64
	go func(ctx context.Context) {
		defer events.Stop()
		for event := range events.ResultChan() {
			changes.Add(1)
			if service, ok := event.Object.(*corev1.Service); ok && service.Annotations[annotation] != "" {
				changed := service.DeepCopy()
				maps.DeleteFunc(changed.Annotations, func(key, _ string) bool { return key == annotation })
				_ = api.Patch(ctx, changed, client.MergeFrom(service)) // The next event causes another attempt.
			}
		}
	}(c.t.Context())
	return &changes
}

func TestOwnerThatRemovesAnnotationsCausesNoWriteLoop(t *testing.T) {
	c := newTestCluster(t)
	owners := map[string]*atomic.Int64{}
	for name, removed := range map[string]string{
		"control": "example.com/other", "addresses": v1alpha1.AnnotationAssignedAddresses, "balancing": v1alpha1.AnnotationLastGoodBalancing,
	} {
		owners[name] = c.own(name, removed)
		c.must(c.create(name, balanced("scheduler: rr"), annotated("example.com/other", "value")))
	}
	apiserver.Run(t, newManager(t, c.Server))
	for name := range owners {
		c.await(name, v1alpha1.ReasonAnnounced)
	}
	time.Sleep(5 * time.Second) // No event marks the absence of writes.
	for name, changes := range owners {
		// Each rewrite causes a removal, and can cause a change of the conditions.
		if got := changes.Load(); got > 25 {
			t.Errorf("Service %s has changed %d times", name, got)
		} else {
			t.Logf("Service %s has changed %d times", name, got)
		}
		c.eventually(func() string {
			var service corev1.Service
			c.must(c.Client.Get(t.Context(), keyOf(name), &service))
			if len(ingress(&service)) != 1 || strings.Contains(service.Status.String(), "keeps removing") == (name == "control") {
				return name + " has the status " + service.Status.String()
			}
			return ""
		})
	}
}

// The manager's cache must keep external IPs, and the API server must accept the source ranges of a closed address.
func TestExternalIPsAndOmittedFamiliesWithAnAPIServer(t *testing.T) {
	c := newTestCluster(t)
	c.patch(&v1alpha1.DirectorPool{Name: "default"},
		`{"spec": {"allow": [{"name": "office", "services": "Automatic", "addresses": ["198.18.0.0/20", "2001:db8::/120"]}]}}`)
	c.must(c.create("inside", external("198.18.0.1")))
	c.patch(web("inside"), `{"spec": {"type": "ClusterIP"}}`)
	c.must(c.create("gateway", external("198.18.0.2")))
	c.must(c.create("any", preferDualStack, from("10.0.0.0/8")))
	c.must(c.create("closed", pinned("198.18.0.9"), from("fd00::/8")))
	apiserver.Run(t, newManager(t, c.Server))
	c.await("gateway", v1alpha1.ReasonAnnounced, "198.18.0.2")
	c.await("any", v1alpha1.ReasonAnnounced, "198.18.0.3", "2001:db8::1")
	c.await("closed", reasonSourceRanges, "198.18.0.9")
}
