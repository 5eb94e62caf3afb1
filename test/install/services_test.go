//go:build install && envtest

package install

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

const existingService = "existing"

func (c runningCluster) addService(t *testing.T, name metav1.ObjectMeta) *corev1.Service {
	t.Helper()
	name.Namespace = metav1.NamespaceDefault
	service := &corev1.Service{ObjectMeta: name, Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "web"}, Ports: []corev1.ServicePort{{Port: 80}},
	}}
	must(t, c.Client.Create(t.Context(), service))
	return service
}

// addExistingService returns the address that the manager gives the Service.
func (c runningCluster) addExistingService(t *testing.T) string {
	t.Helper()
	service := c.addService(t, metav1.ObjectMeta{Name: existingService})
	defer c.startManager(t)()
	eventually(t, func() error { return c.serviceProblems(t, "") })
	must(t, c.Client.Get(t.Context(), client.ObjectKeyFromObject(service), service))
	return service.Status.LoadBalancer.Ingress[0].IP
}

// awaitServices adds a Service, and waits for a problem that contains want, or for none if want is empty.
// The manager starts afterwards, so that it cannot decide by an outdated cache.
func (c runningCluster) awaitServices(t *testing.T, address, want string) {
	t.Helper()
	c.addService(t, metav1.ObjectMeta{GenerateName: "new-"})
	defer c.startManager(t)()
	eventually(t, func() error {
		err := c.serviceProblems(t, address)
		if want == "" {
			return err
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			return fmt.Errorf("got the problems %q, want %q", fmt.Sprint(err), want)
		}
		return nil
	})
}

// serviceProblems names each Service without an announced address. If address is set, the existing Service must have it.
func (c runningCluster) serviceProblems(t *testing.T, address string) (problems error) {
	t.Helper()
	announced := c.announce(t)
	var services corev1.ServiceList
	must(t, c.Client.List(t.Context(), &services))
	for _, service := range services.Items {
		got := ""
		if ingress := service.Status.LoadBalancer.Ingress; len(ingress) > 0 && announced[ingress[0].IP] {
			got = ingress[0].IP
		}
		condition := meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionAddressReady)
		switch {
		case service.Spec.Type != corev1.ServiceTypeLoadBalancer:
		case service.Name == existingService && address != "" && got != address:
			problems = errors.Join(problems, fmt.Errorf("the existing Service has lost %s: %+v", address, service.Status))
		case got == "" && (condition == nil || condition.Reason == v1alpha1.ReasonNotAnnounced):
			problems = errors.Join(problems, fmt.Errorf("no address of Service %s is announced: %+v", service.Name, service.Status))
		case got == "":
			problems = errors.Join(problems, fmt.Errorf("the Service %s is pending: %s", service.Name, condition.Message))
		}
	}
	return problems
}

// announce stands in for a director: it announces the generated VirtualServers that the directors' admission code accepts.
func (c runningCluster) announce(t *testing.T) map[string]bool {
	t.Helper()
	var (
		servers    v1alpha1.VirtualServerList
		claims     v1alpha1.AddressClaimList
		namespaces corev1.NamespaceList
	)
	for _, list := range []client.ObjectList{&servers, &claims, &namespaces} {
		must(t, c.Client.List(t.Context(), list))
	}
	snapshot := plan.Snapshot{NamespaceLabels: map[string]map[string]string{}, AddressClaims: map[netip.Addr]*v1alpha1.AddressClaimSpec{}}
	for _, item := range namespaces.Items {
		snapshot.NamespaceLabels[item.Name] = item.Labels
	}
	for _, claim := range claims.Items {
		snapshot.AddressClaims[netip.MustParseAddr(string(claim.Spec.Address))] = &claim.Spec
	}
	announced := map[string]bool{}
	for _, vs := range servers.Items {
		if vs.Labels[v1alpha1.LabelService] == "" {
			continue
		}
		snapshot.Key = plan.Keys(&vs)[0]
		snapshot.VirtualServers = []v1alpha1.VirtualServer{vs}
		snapshot.Pool = &v1alpha1.DirectorPool{}
		must(t, client.IgnoreNotFound(c.Client.Get(t.Context(), client.ObjectKey{Name: vs.Spec.DirectorPoolName}, snapshot.Pool)))
		if _, rejections := plan.For(snapshot); len(rejections) > 0 {
			continue
		}
		address := string(vs.Spec.Addresses[0])
		announced[address] = true
		before := vs.DeepCopy()
		vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: address, Director: "lb-1"}}
		must(t, client.IgnoreNotFound(c.Client.Status().Patch(t.Context(), &vs, client.MergeFrom(before))))
	}
	return announced
}
