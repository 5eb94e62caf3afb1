//go:build envtest

package service

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

var serviceCount = flag.Int("services", 300, "number of Services that are created at once")

const namespace = "lvs-operator-system"

// Two managers run concurrently with the RBAC rules of their Deployment, and one stops partway.
func TestTwoManagersAllocateDistinctAddresses(t *testing.T) {
	log.SetLogger(logr.Discard())
	s := apiserver.New(t)
	install(t, s.Client)
	directors, err := client.NewWithWatch(s.Config, client.Options{Scheme: s.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	go announce(t.Context(), directors)

	begin := time.Now()
	for i := range *serviceCount {
		service := web(fmt.Sprintf("web-%d", i))
		service.UID = ""
		if err := s.Client.Create(t.Context(), service); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("created %d Services in %s", *serviceCount, time.Since(begin).Round(time.Millisecond))
	first, endFirst := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	mgr := newManager(t, s)
	go func() { ended <- mgr.Start(first) }()
	apiserver.Run(t, newManager(t, s))

	begin = time.Now()
	users := map[string]string{}
	services, err := directors.Watch(t.Context(), &corev1.ServiceList{}, client.InNamespace("shop"), apiserver.FromVersion("0"))
	if err != nil {
		t.Fatal(err)
	}
	defer services.Stop()
	tooLong := time.After(3 * time.Minute)
	for len(users) < *serviceCount {
		select {
		case event := <-services.ResultChan():
			service, ok := event.Object.(*corev1.Service)
			if !ok {
				t.Fatalf("watching Services: %+v", event.Object)
			}
			for _, entry := range service.Status.LoadBalancer.Ingress {
				if user := users[entry.IP]; user != "" && user != service.Name {
					t.Fatalf("%s is assigned to both %s and %s", entry.IP, user, service.Name)
				}
				users[entry.IP] = service.Name
			}
			if len(users) == *serviceCount/3 {
				endFirst()
			}
		case <-tooLong:
			t.Fatalf("%d of %d Services have an address; one of the others:\n%s", len(users), *serviceCount, describeWaiting(t, s.Client, users))
		}
	}
	t.Logf("all have an address after %s", time.Since(begin).Round(time.Millisecond))
	endFirst()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// describeWaiting describes the objects of one Service that has no address.
func describeWaiting(t *testing.T, api client.Client, users map[string]string) string {
	t.Helper()
	for i := range len(users) + 1 {
		name := fmt.Sprintf("web-%d", i)
		if slices.Contains(slices.Collect(maps.Values(users)), name) {
			continue
		}
		var service corev1.Service
		var servers v1alpha1.VirtualServerList
		if err := errors.Join(api.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: name}, &service),
			api.List(t.Context(), &servers, client.MatchingLabels{v1alpha1.LabelService: name})); err != nil {
			t.Fatal(err)
		}
		text := fmt.Sprintf("%s %v %+v\n", name, service.Annotations, service.Status)
		for _, vs := range servers.Items {
			text += fmt.Sprintf("  %s %+v\n", vs.Name, vs.Status)
		}
		return text
	}
	return ""
}

// newManager returns a manager without leader election.
func newManager(t *testing.T, s *apiserver.Server, configure ...func(*Controller)) manager.Manager {
	t.Helper()
	rights := rest.CopyConfig(s.Config)
	rights.QPS = -1
	rights.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:" + namespace + ":lvs-operator-manager",
		Groups:   []string{"system:authenticated", "system:serviceaccounts"},
	}
	mgr, err := manager.New(rights, manager.Options{
		Scheme: s.Scheme, Metrics: server.Options{BindAddress: "0"}, Cache: CacheOptions(), Controller: config.Controller{SkipNameValidation: new(true)},
	})
	if err != nil {
		t.Fatal(err)
	}
	c := &Controller{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), WithoutClass: true, Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now,
		Nodes: snapshot.NewNodeStore(),
	}
	for _, change := range configure {
		change(c)
	}
	if err := c.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	return mgr
}

// install creates a pool with a Service range, and the manager's RBAC rules.
func install(t *testing.T, api client.Client) {
	t.Helper()
	objects := []client.Object{
		&corev1.Namespace{Name: namespace}, &corev1.Namespace{Name: "shop"},
		&v1alpha1.DirectorPool{Name: "default", Spec: v1alpha1.DirectorPoolSpec{
			Allow: []v1alpha1.AllowRule{{Name: "office", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{"198.18.0.0/20"}}},
		}},
	}
	objects = append(objects, apiserver.Manifests(t, namespace, "manager/rbac.yaml", "manager/admission-services.yaml")...)
	for _, object := range objects {
		if err := api.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
}

// announce writes the status of each new VirtualServer as an announcing director would.
func announce(ctx context.Context, api client.WithWatch) {
	servers, err := api.Watch(ctx, &v1alpha1.VirtualServerList{}, apiserver.FromVersion("0"))
	if err != nil {
		return // The test then fails, because no Service gets an address.
	}
	defer servers.Stop()
	for event := range servers.ResultChan() {
		if vs, ok := event.Object.(*v1alpha1.VirtualServer); ok && event.Type == watch.Added {
			before := vs.DeepCopy()
			vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: string(vs.Spec.Addresses[0]), Director: "lb-1"}}
			_ = api.Status().Patch(ctx, vs, client.MergeFrom(before))
		}
	}
}
