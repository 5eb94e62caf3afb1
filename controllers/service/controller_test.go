package service

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// fixture is a Controller with a fake client, and simulated directors that announce every
// VirtualServer.
type fixture struct {
	t          *testing.T
	api        client.WithWatch
	controller *Controller
	events     *events.FakeRecorder
	now        time.Time
	// paused stops the directors from announcing.
	paused bool
}

func newFixture(t *testing.T, ranges ...v1alpha1.AddressRange) *fixture {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	s := &fixture{t: t, events: events.NewFakeRecorder(1000), now: time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)}
	s.api = fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&corev1.Service{}, &v1alpha1.VirtualServer{}, &v1alpha1.DirectorPool{}).
		WithIndex(&v1alpha1.VirtualServer{}, serviceIndex, indexService).WithIndex(&v1alpha1.VirtualServer{}, addressIndex, indexAddresses).
		WithIndex(&discoveryv1.EndpointSlice{}, serviceIndex, indexEndpoints).WithObjects(&v1alpha1.DirectorPool{
		Name: "default",
		Spec: v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{Name: "office", Services: v1alpha1.ServicesAutomatic, Addresses: ranges}}},
	}).Build()
	s.create(&corev1.Namespace{Name: "shop"})
	s.restart()
	return s
}

// restart replaces the Controller, which keeps only the stored objects.
func (s *fixture) restart() {
	s.controller = &Controller{Client: s.api, Live: s.api, WithoutClass: true, EnabledDialects: Dialects(), Events: s.events, Now: func() time.Time { return s.now }, Nodes: snapshot.NewNodeStore()}
	s.controller.initState()
	s.loadClaims()
}

func (s *fixture) create(objects ...client.Object) {
	s.t.Helper()
	for _, object := range objects {
		if err := s.api.Create(s.t.Context(), object); err != nil {
			s.t.Fatal(err)
		}
	}
}

// keyOf parses NAMESPACE/NAME. The default namespace is shop.
func keyOf(name string) types.NamespacedName {
	if namespace, name, found := strings.Cut(name, "/"); found {
		return types.NamespacedName{Namespace: namespace, Name: name}
	}
	return types.NamespacedName{Namespace: "shop", Name: name}
}

func web(name string, change ...func(*corev1.Service)) *corev1.Service {
	key := keyOf(name)
	service := &corev1.Service{
		Namespace: key.Namespace, Name: key.Name, UID: types.UID("uid-" + name), Annotations: map[string]string{},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol},
			Ports: []corev1.ServicePort{{Name: "http", Port: 80, Protocol: corev1.ProtocolTCP}},
		},
	}
	for _, by := range change {
		by(service)
	}
	return service
}

// settle reconciles the Services and lets directors announce, until nothing changes.
func (s *fixture) settle(names ...string) {
	s.t.Helper()
	for range 3 {
		for _, name := range names {
			for turn := 0; ; turn++ {
				s.controller.planner.invalidate() // No watch reports what the test has changed.
				result, err := s.controller.Reconcile(s.t.Context(), reconcile.Request{NamespacedName: keyOf(name)})
				if err != nil {
					s.t.Fatal(err)
				}
				if result.RequeueAfter != conflictRetryInterval {
					break
				}
				if turn > 100 {
					s.t.Fatalf("%s does not converge", name)
				}
			}
		}
		s.announce()
	}
}

func (s *fixture) servers() []v1alpha1.VirtualServer {
	s.t.Helper()
	var all v1alpha1.VirtualServerList
	if err := s.api.List(s.t.Context(), &all); err != nil {
		s.t.Fatal(err)
	}
	return all.Items
}

func (s *fixture) announce() {
	s.t.Helper()
	if s.paused {
		return
	}
	for _, vs := range s.servers() {
		vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: string(vs.Spec.Addresses[0]), Director: "lb-1"}}
		if err := s.api.Status().Update(s.t.Context(), &vs); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *fixture) service(name string) *corev1.Service {
	s.t.Helper()
	var service corev1.Service
	if err := s.api.Get(s.t.Context(), keyOf(name), &service); err != nil {
		s.t.Fatal(err)
	}
	return &service
}

// statusAddresses returns the addresses in a Service's status.
func (s *fixture) statusAddresses(name string) []string {
	s.t.Helper()
	var texts []string
	for _, entry := range s.service(name).Status.LoadBalancer.Ingress {
		texts = append(texts, entry.IP)
	}
	return texts
}

func (s *fixture) wantCondition(name string, status metav1.ConditionStatus, reason string) {
	s.t.Helper()
	got := meta.FindStatusCondition(s.service(name).Status.Conditions, v1alpha1.ConditionAddressReady)
	if got == nil || got.Status != status || got.Reason != reason || got.Message == "" {
		s.t.Errorf("%s has the condition %+v, want %s %s", name, got, status, reason)
	}
}

func (s *fixture) want(name string, addrs ...string) {
	s.t.Helper()
	if got := s.statusAddresses(name); !slices.Equal(got, addrs) {
		s.t.Errorf("%s has %v, want %v", name, got, addrs)
	}
}

// The address survives a restart of the manager, a shrinking range and a recreation of the Service.
func TestServiceKeepsItsAddress(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.12")
	first, second := web("first"), web("second")
	s.create(first, second)
	s.settle("first", "second")
	s.want("first", "192.0.2.10")
	s.want("second", "192.0.2.11")
	if servers := s.servers(); len(servers) != 2 || servers[0].Name != "first-192-0-2-10" || servers[0].Spec.ServiceName != "first" || servers[0].Spec.DirectorPoolName != "default" {
		t.Errorf("the VirtualServers are %+v", servers)
	}
	var pool v1alpha1.DirectorPool
	if err := s.api.Get(t.Context(), types.NamespacedName{Name: "default"}, &pool); err != nil {
		t.Fatal(err)
	}
	pool.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.0.2.12"}
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	s.restart()
	s.settle("first", "second")
	s.want("first", "192.0.2.10")
	pool.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.0.2.10-192.0.2.12"}
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	if err := s.api.Delete(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	s.settle("second")
	if servers := s.servers(); len(servers) != 1 {
		t.Errorf("%d VirtualServers are left after a Service was deleted, want 1", len(servers))
	}
	s.create(web("third"), web("second", func(s *corev1.Service) { s.UID = "another" }))
	s.settle("third", "second")
	s.want("second", "192.0.2.11")
	s.want("third", "192.0.2.12")
}

// The status changes only once a director announces the new address.
func TestServiceMovesToRequestedAddress(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("web"))
	s.settle("web")
	s.want("web", "192.0.2.1")
	service := s.service("web")
	service.Annotations[v1alpha1.AnnotationAddresses] = " 192.0.2.77 "
	if err := s.api.Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	if _, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(service)}); err != nil {
		t.Fatal(err)
	}
	s.want("web", "192.0.2.1")
	s.settle("web")
	s.want("web", "192.0.2.77")
	if servers := s.servers(); len(servers) != 1 {
		t.Errorf("%d VirtualServers are left", len(servers))
	}
}

func TestUnmanagedServicesAreUnchanged(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	theirs := web("theirs", func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("metallb") })
	theirs.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.5"}}
	s.create(theirs, web("inside", func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }))
	if err := s.api.Status().Update(t.Context(), theirs); err != nil {
		t.Fatal(err)
	}
	s.settle("theirs", "inside")
	s.want("theirs", "192.0.2.5")
	s.want("inside")
}

// Network and broadcast addresses are excluded too.
func TestOnlyAddressesOnNodeNetworksAreAllocated(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24", "198.51.100.7")
	s.controller.Nodes.Set(&v1alpha1.RealServerNode{
		Name: "w-1", Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.65/26", "10.244.1.1/32"}},
	})
	requesting := func(addr string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Annotations[v1alpha1.AnnotationAddresses] = addr }
	}
	s.create(web("any"), web("far", requesting("198.51.100.7")), web("network", requesting("192.0.2.64")), web("broadcast", requesting("192.0.2.127")), web("last", requesting("192.0.2.126")))
	s.settle("any", "far", "network", "broadcast", "last")
	s.want("any", "192.0.2.66") // .65 is the node's.
	s.want("last", "192.0.2.126")
	s.wantCondition("far", metav1.ConditionFalse, ipam.ReasonRangeUnreachable)
	s.wantCondition("network", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
	s.wantCondition("broadcast", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
}

func TestUnreachableRangeIsReported(t *testing.T) {
	s := newFixture(t, "198.51.100.0/24")
	s.controller.Nodes.Set(&v1alpha1.RealServerNode{
		Name: "w-1", Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.65/26"}},
	})
	s.create(web("web"))
	s.settle("web")
	s.want("web")
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonRangeUnreachable)
	if event := <-s.events.Events; !strings.Contains(event, "198.51.100.") || !strings.Contains(event, "office") {
		t.Errorf("the event %q does not name the entry", event)
	}
}

func TestAddressOutsideRangeIsReported(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.11")
	s.create(web("web"))
	s.settle("web")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	var pool v1alpha1.DirectorPool
	if err := s.api.Get(t.Context(), client.ObjectKey{Name: "default"}, &pool); err != nil {
		t.Fatal(err)
	}
	pool.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.0.2.11"}
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	s.settle("web")
	s.want("web", "192.0.2.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAddressOutsideRange)
	s.wantWarning("AddressOutsideRange the Service keeps 192.0.2.10")
}

// Each range is counted at most once a second.
func TestUsedAddressesAreCounted(t *testing.T) {
	s := newFixture(t, "192.0.2.10-192.0.2.11", "192.0.2.64/28")
	counter := &Counter{Client: s.api, Now: func() time.Time { return s.now }}
	count := func() (string, time.Duration) {
		result, err := counter.Reconcile(t.Context(), reconcile.Request{Name: "default"})
		var pool v1alpha1.DirectorPool
		if err := errors.Join(err, s.api.Get(t.Context(), client.ObjectKey{Name: "default"}, &pool)); err != nil {
			t.Fatal(err)
		}
		return pool.Status.Used, result.RequeueAfter
	}
	if used, _ := count(); used != "0/18" {
		t.Errorf("%s are used, want 0/18", used)
	}
	s.create(web("one"), web("two"), web("three"))
	s.settle("one", "two", "three")
	if used, again := count(); used != "0/18" || again != countInterval {
		t.Errorf("an immediate recount gives %s and a requeue after %s", used, again)
	}
	s.now = s.now.Add(countInterval)
	if used, _ := count(); used != "3/18" {
		t.Errorf("%s are used, want 3/18", used)
	}
}

// The event is emitted once, and the waiting Service gets the next free address.
func TestExhaustedRangeIsReported(t *testing.T) {
	s := newFixture(t, "192.0.2.10")
	s.create(web("first"), web("second"))
	s.settle("first", "second")
	s.want("second")
	s.wantCondition("first", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	s.wantCondition("second", metav1.ConditionFalse, ipam.ReasonRangeExhausted)
	got := []string{<-s.events.Events, <-s.events.Events}
	slices.Sort(got)
	want := []string{
		"Normal Announced 192.0.2.10 is announced by director lb-1",
		"Warning RangeExhausted no address is free in range office of DirectorPool default; to add addresses, change the chart value range or pool.allow",
	}
	if diff := cmp.Diff(want, got); diff != "" || len(s.events.Events) > 0 {
		t.Errorf("events differ (-want +got), and there are %d more:\n%s", len(s.events.Events), diff)
	}
	if err := s.api.Delete(t.Context(), web("first")); err != nil {
		t.Fatal(err)
	}
	s.settle("first")
	s.settle("second")
	s.want("second", "192.0.2.10")
	s.wantCondition("second", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

func TestForeignStatusStaysUntilAnnounced(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.paused = true
	service := web("web")
	s.create(service)
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.77"}}
	if err := s.api.Status().Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.settle("web")
	if got := s.service("web").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != "192.0.2.77" || got[0].IPMode != nil {
		t.Errorf("the status is %+v before a director announces the address", got)
	}
	s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
	if servers := s.servers(); len(servers) != 1 || servers[0].Spec.Addresses[0] != "192.0.2.77" {
		t.Errorf("VirtualServers = %+v, want one for the Service's address", servers)
	}
	s.paused = false
	s.settle("web")
	if got := s.service("web").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != "192.0.2.77" || got[0].IPMode == nil {
		t.Errorf("the status is %+v when directors announce the address", got)
	}
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

// The address stays until the Service requests another one.
func TestForeignAddressOutsideRangesStays(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	service := web("web")
	s.create(service)
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.7", IPMode: new(corev1.LoadBalancerIPModeVIP)}}
	if err := s.api.Status().Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.settle("web")
	s.want("web", "198.51.100.7")
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAnotherLoadBalancer)
	if servers := s.servers(); len(servers) > 0 {
		t.Errorf("VirtualServers = %v, want none", servers)
	}
	service = s.service("web")
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, v1alpha1.AnnotationRange, "office")
	if err := s.api.Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.settle("web")
	s.want("web", "192.0.2.1")
}

func TestStatusOverwritesAreLimited(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("web"))
	s.settle("web")
	writes := 0
	for range 10 {
		service := s.service("web")
		if service.Status.LoadBalancer.Ingress[0].IP == "192.0.2.1" {
			writes++
		}
		service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.7"}}
		if err := s.api.Status().Update(t.Context(), service); err != nil {
			t.Fatal(err)
		}
		if _, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(service)}); err != nil {
			t.Fatal(err)
		}
	}
	if writes != 1+maxOverwrites {
		t.Errorf("the manager wrote its address %d times, want %d", writes, 1+maxOverwrites)
	}
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAnotherLoadBalancer)
	s.now = s.now.Add(overwriteWindow + time.Second)
	s.settle("web")
	s.want("web", "192.0.2.1")
}

// A user's VirtualServer is never taken over, and a removed label is restored.
func TestNameConflictAndRemovedLabel(t *testing.T) {
	s := newFixture(t, "192.0.2.9-192.0.2.11")
	s.create(&v1alpha1.VirtualServer{
		Namespace: "shop", Name: "web-192-0-2-10", Spec: v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{"192.0.2.9"}},
	})
	s.create(web("web"))
	name := types.NamespacedName{Namespace: "shop", Name: "web"}
	if _, err := s.controller.Reconcile(t.Context(), reconcile.Request{NamespacedName: name}); err != nil {
		t.Fatal(err)
	}
	s.wantCondition("web", metav1.ConditionFalse, reasonNameInUse)
	if text := <-s.events.Events; !strings.Contains(text, "web-192-0-2-10") {
		t.Errorf("got %q, want an event that names the VirtualServer", text)
	}
	s.create(web("other"))
	s.settle("other")
	s.want("other", "192.0.2.11")
	var server v1alpha1.VirtualServer
	if err := s.api.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: "other-192-0-2-11"}, &server); err != nil {
		t.Fatal(err)
	}
	server.Labels = nil
	if err := s.api.Update(t.Context(), &server); err != nil {
		t.Fatal(err)
	}
	s.settle("other")
	if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(&server), &server); err != nil || server.Labels[v1alpha1.LabelService] != "other" {
		t.Errorf("it has labels %v, and %v", server.Labels, err)
	}
}

// Another manager may have released the address.
func TestFormerHolderIsRequeued(t *testing.T) {
	s := newFixture(t)
	before := &v1alpha1.AddressClaim{Spec: v1alpha1.AddressClaimSpec{
		Address: "192.0.2.1", Holders: []v1alpha1.AddressHolder{{Namespace: "shop", Service: "web"}},
	}}
	after := before.DeepCopy()
	after.Spec.Holders = nil
	if names := s.controller.claimChanged(before, after); !slices.Equal(names, []types.NamespacedName{{Namespace: "shop", Name: "web"}}) {
		t.Errorf("queued %v, want shop/web", names)
	}
}

func TestAddressClaimName(t *testing.T) {
	for text, want := range map[string]string{"192.0.2.1": "192.0.2.1", "2001:db8::1": "2001-0db8-0000-0000-0000-0000-0000-0001"} {
		if got := v1alpha1.AddressClaimName(netip.MustParseAddr(text)); got != want {
			t.Errorf("the AddressClaim of %s is %s, want %s", text, got, want)
		}
	}
}

func TestExtraClassesAreManaged(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.controller.ExtraClasses = []string{"metallb"}
	class := func(name string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Spec.LoadBalancerClass = &name }
	}
	s.create(web("listed", class("metallb")), web("other", class("purelb")))
	s.settle("listed", "other")
	s.want("listed", "192.0.2.1")
	s.want("other")
}
