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
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// setting is a controller with an API server in memory, and directors that announce all there is.
type setting struct {
	t      *testing.T
	api    client.WithWatch
	made   *Controller
	events *events.FakeRecorder
	now    time.Time
	// waits says that directors announce nothing.
	waits bool
}

func newSetting(t *testing.T, ranges ...v1alpha1.AddressRange) *setting {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	s := &setting{t: t, events: events.NewFakeRecorder(1000), now: time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)}
	s.api = fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&corev1.Service{}, &v1alpha1.VirtualServer{}, &v1alpha1.DirectorPool{}).
		WithIndex(&v1alpha1.VirtualServer{}, serviceIndex, indexService).WithIndex(&v1alpha1.VirtualServer{}, addressIndex, indexAddresses).
		WithIndex(&discoveryv1.EndpointSlice{}, serviceIndex, indexEndpoints).WithObjects(&v1alpha1.DirectorPool{
		ObjectMeta: metav1.ObjectMeta{Name: "default"},
		Spec:       v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{Name: "office", Services: v1alpha1.ServicesAutomatic, Addresses: ranges}}},
	}).Build()
	s.create(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})
	s.restart()
	return s
}

// restart has another manager go on from what is written.
func (s *setting) restart() {
	s.made = &Controller{Client: s.api, Live: s.api, WithoutClass: true, Read: Dialects(), Events: s.events, Now: func() time.Time { return s.now }}
	s.made.begin()
	var all v1alpha1.AddressClaimList
	if err := s.api.List(s.t.Context(), &all); err != nil {
		s.t.Fatal(err)
	}
	for i := range all.Items {
		s.made.ledger.set(&all.Items[i], true)
	}
}

func (s *setting) create(objects ...client.Object) {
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
		ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, UID: types.UID("uid-" + name), Annotations: map[string]string{}},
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

// work has the manager work on a Service, and directors announce, until nothing changes.
func (s *setting) work(names ...string) {
	s.t.Helper()
	for range 3 {
		for _, name := range names {
			for turn := 0; ; turn++ {
				s.made.planner.invalidate() // No watch reports what the test has changed.
				result, err := s.made.Reconcile(s.t.Context(), reconcile.Request{NamespacedName: keyOf(name)})
				if err != nil {
					s.t.Fatal(err)
				}
				if result.RequeueAfter != again {
					break
				}
				if turn > 100 {
					s.t.Fatalf("%s never comes to rest", name)
				}
			}
		}
		s.announce()
	}
}

func (s *setting) servers() []v1alpha1.VirtualServer {
	s.t.Helper()
	var all v1alpha1.VirtualServerList
	if err := s.api.List(s.t.Context(), &all); err != nil {
		s.t.Fatal(err)
	}
	return all.Items
}

func (s *setting) announce() {
	s.t.Helper()
	if s.waits {
		return
	}
	for _, vs := range s.servers() {
		vs.Status.Addresses = []v1alpha1.AddressStatus{{Address: string(vs.Spec.Addresses[0]), Director: "lb-1"}}
		if err := s.api.Status().Update(s.t.Context(), &vs); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *setting) service(name string) *corev1.Service {
	s.t.Helper()
	var service corev1.Service
	if err := s.api.Get(s.t.Context(), keyOf(name), &service); err != nil {
		s.t.Fatal(err)
	}
	return &service
}

// shown are the addresses in a Service's status.
func (s *setting) shown(name string) []string {
	s.t.Helper()
	var texts []string
	for _, of := range s.service(name).Status.LoadBalancer.Ingress {
		texts = append(texts, of.IP)
	}
	return texts
}

func (s *setting) wantCondition(name string, status metav1.ConditionStatus, reason string) {
	s.t.Helper()
	got := meta.FindStatusCondition(s.service(name).Status.Conditions, v1alpha1.ConditionAddressReady)
	if got == nil || got.Status != status || got.Reason != reason || got.Message == "" {
		s.t.Errorf("%s has the condition %+v, want %s %s", name, got, status, reason)
	}
}

func (s *setting) want(name string, addrs ...string) {
	s.t.Helper()
	if got := s.shown(name); !slices.Equal(got, addrs) {
		s.t.Errorf("%s has %v, want %v", name, got, addrs)
	}
}

// TestAServiceGetsAnAddressAndKeepsIt through a manager's end, a range that shrinks, and its own
// deletion.
func TestAServiceGetsAnAddressAndKeepsIt(t *testing.T) {
	s := newSetting(t, "192.0.2.10-192.0.2.12")
	first, second := web("first"), web("second")
	s.create(first, second)
	s.work("first", "second")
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
	s.work("first", "second")
	s.want("first", "192.0.2.10")
	pool.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.0.2.10-192.0.2.12"}
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	if err := s.api.Delete(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	s.work("second")
	if servers := s.servers(); len(servers) != 1 {
		t.Errorf("after a Service is gone there are %d VirtualServers", len(servers))
	}
	s.create(web("third"), web("second", func(s *corev1.Service) { s.UID = "another" }))
	s.work("third", "second")
	s.want("second", "192.0.2.11")
	s.want("third", "192.0.2.12")
}

// TestAServiceMovesToWhatItAsksFor when a director answers there, and not before.
func TestAServiceMovesToWhatItAsksFor(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24")
	s.create(web("web"))
	s.work("web")
	s.want("web", "192.0.2.1")
	service := s.service("web")
	service.Annotations[v1alpha1.AnnotationAddresses] = " 192.0.2.77 "
	if err := s.api.Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	if _, err := s.made.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(service)}); err != nil {
		t.Fatal(err)
	}
	s.want("web", "192.0.2.1")
	s.work("web")
	s.want("web", "192.0.2.77")
	if servers := s.servers(); len(servers) != 1 {
		t.Errorf("%d VirtualServers are left", len(servers))
	}
}

// TestServicesOfOthersAreLeftAlone, with what others have written on them.
func TestServicesOfOthersAreLeftAlone(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24")
	theirs := web("theirs", func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("metallb") })
	theirs.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.5"}}
	s.create(theirs, web("inside", func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP }))
	if err := s.api.Status().Update(t.Context(), theirs); err != nil {
		t.Fatal(err)
	}
	s.work("theirs", "inside")
	s.want("theirs", "192.0.2.5")
	s.want("inside")
}

// TestOnlyAddressesOfNodesNetworksAreGiven once nodes tell of them, and none that no host can have.
func TestOnlyAddressesOfNodesNetworksAreGiven(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24", "198.51.100.7")
	s.made.Cluster.Set(t.Context(), &v1alpha1.RealServerNode{
		ObjectMeta: metav1.ObjectMeta{Name: "w-1"}, Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.65/26", "10.244.1.1/32"}},
	})
	asking := func(addr string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Annotations[v1alpha1.AnnotationAddresses] = addr }
	}
	s.create(web("any"), web("far", asking("198.51.100.7")), web("network", asking("192.0.2.64")), web("broadcast", asking("192.0.2.127")), web("last", asking("192.0.2.126")))
	s.work("any", "far", "network", "broadcast", "last")
	s.want("any", "192.0.2.66") // .65 is the node's.
	s.want("last", "192.0.2.126")
	s.wantCondition("far", metav1.ConditionFalse, ipam.ReasonRangeUnreachable)
	s.wantCondition("network", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
	s.wantCondition("broadcast", metav1.ConditionFalse, ipam.ReasonAddressNotAllowed)
}

// TestARangeOnTheNetworkOfNoNodeIsToldOf by its name.
func TestARangeOnTheNetworkOfNoNodeIsToldOf(t *testing.T) {
	s := newSetting(t, "198.51.100.0/24")
	s.made.Cluster.Set(t.Context(), &v1alpha1.RealServerNode{
		ObjectMeta: metav1.ObjectMeta{Name: "w-1"}, Status: v1alpha1.RealServerNodeStatus{Addresses: []string{"192.0.2.65/26"}},
	})
	s.create(web("web"))
	s.work("web")
	s.want("web")
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonRangeUnreachable)
	if event := <-s.events.Events; !strings.Contains(event, "198.51.100.") || !strings.Contains(event, "office") {
		t.Errorf("the event %q does not name the entry", event)
	}
}

// TestARangeThatShrinksIsToldOf by the Service that keeps its address.
func TestARangeThatShrinksIsToldOf(t *testing.T) {
	s := newSetting(t, "192.0.2.10-192.0.2.11")
	s.create(web("web"))
	s.work("web")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	var pool v1alpha1.DirectorPool
	if err := s.api.Get(t.Context(), client.ObjectKey{Name: "default"}, &pool); err != nil {
		t.Fatal(err)
	}
	pool.Spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.0.2.11"}
	if err := s.api.Update(t.Context(), &pool); err != nil {
		t.Fatal(err)
	}
	s.work("web")
	s.want("web", "192.0.2.10")
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAddressOutsideRange)
}

// TestUsedAddressesAreCounted for each entry, at most once a second.
func TestUsedAddressesAreCounted(t *testing.T) {
	s := newSetting(t, "192.0.2.10-192.0.2.11", "192.0.2.64/28")
	counter := &Counter{Client: s.api, Now: func() time.Time { return s.now }}
	count := func() (string, time.Duration) {
		result, err := counter.Reconcile(t.Context(), reconcile.Request{NamespacedName: types.NamespacedName{Name: "default"}})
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
	s.work("one", "two", "three")
	if used, again := count(); used != "0/18" || again != countEvery {
		t.Errorf("at once %s are used, and it is looked again after %s", used, again)
	}
	s.now = s.now.Add(countEvery)
	if used, _ := count(); used != "3/18" {
		t.Errorf("%s are used, want 3/18", used)
	}
}

// TestARangeThatIsFullIsToldOf by an event, once, and who waits is served when there is room.
func TestARangeThatIsFullIsToldOf(t *testing.T) {
	s := newSetting(t, "192.0.2.10")
	s.create(web("first"), web("second"))
	s.work("first", "second")
	s.want("second")
	s.wantCondition("first", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
	s.wantCondition("second", metav1.ConditionFalse, ipam.ReasonRangeExhausted)
	told := []string{<-s.events.Events, <-s.events.Events}
	slices.Sort(told)
	want := []string{
		"Normal Announced 192.0.2.10 is announced by director lb-1",
		"Warning RangeExhausted all addresses are taken of office of DirectorPool default",
	}
	if diff := cmp.Diff(want, told); diff != "" || len(s.events.Events) > 0 {
		t.Errorf("events differ (-want +got), and there are %d more:\n%s", len(s.events.Events), diff)
	}
	if err := s.api.Delete(t.Context(), web("first")); err != nil {
		t.Fatal(err)
	}
	s.work("first")
	s.work("second")
	s.want("second", "192.0.2.10")
	s.wantCondition("second", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

// TestWhatAnotherLoadBalancerGaveStays until directors announce the same address.
func TestWhatAnotherLoadBalancerGaveStays(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24")
	s.waits = true
	service := web("web")
	s.create(service)
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.77"}}
	if err := s.api.Status().Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.work("web")
	if got := s.service("web").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != "192.0.2.77" || got[0].IPMode != nil {
		t.Errorf("the status is %+v before a director announces the address", got)
	}
	s.wantCondition("web", metav1.ConditionFalse, v1alpha1.ReasonNotAnnounced)
	if servers := s.servers(); len(servers) != 1 || servers[0].Spec.Addresses[0] != "192.0.2.77" {
		t.Errorf("directors are to serve %+v, want the address that the Service has", servers)
	}
	s.waits = false
	s.work("web")
	if got := s.service("web").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != "192.0.2.77" || got[0].IPMode == nil {
		t.Errorf("the status is %+v when directors announce the address", got)
	}
	s.wantCondition("web", metav1.ConditionTrue, v1alpha1.ReasonAnnounced)
}

// TestAnAddressOfAnotherLoadBalancerIsNotTakenAway if it is in no range, until the Service asks for another one.
func TestAnAddressOfAnotherLoadBalancerIsNotTakenAway(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24")
	service := web("web")
	s.create(service)
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.7", IPMode: new(corev1.LoadBalancerIPModeVIP)}}
	if err := s.api.Status().Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.work("web")
	s.want("web", "198.51.100.7")
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAnotherLoadBalancer)
	if servers := s.servers(); len(servers) > 0 {
		t.Errorf("directors are to serve %v", servers)
	}
	service = s.service("web")
	metav1.SetMetaDataAnnotation(&service.ObjectMeta, v1alpha1.AnnotationRange, "office")
	if err := s.api.Update(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	s.work("web")
	s.want("web", "192.0.2.1")
}

// TestTwoLoadBalancersDoNotWriteForEver into the status of one Service.
func TestTwoLoadBalancersDoNotWriteForEver(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24")
	s.create(web("web"))
	s.work("web")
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
		if _, err := s.made.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(service)}); err != nil {
			t.Fatal(err)
		}
	}
	if writes != 1+mostChanges {
		t.Errorf("the manager wrote its address %d times, want %d", writes, 1+mostChanges)
	}
	s.wantCondition("web", metav1.ConditionFalse, ipam.ReasonAnotherLoadBalancer)
	s.now = s.now.Add(disputeTime + time.Second)
	s.work("web")
	s.want("web", "192.0.2.1")
}

// TestWhatUsersMadeIsLeftAlone, and what they changed by mistake is put right.
func TestWhatUsersMadeIsLeftAlone(t *testing.T) {
	s := newSetting(t, "192.0.2.9-192.0.2.11")
	s.create(&v1alpha1.VirtualServer{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web-192-0-2-10"}, Spec: v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{"192.0.2.9"}},
	})
	s.create(web("web"))
	name := types.NamespacedName{Namespace: "shop", Name: "web"}
	if _, err := s.made.Reconcile(t.Context(), reconcile.Request{NamespacedName: name}); err != nil {
		t.Fatal(err)
	}
	s.wantCondition("web", metav1.ConditionFalse, reasonNameInUse)
	if text := <-s.events.Events; !strings.Contains(text, "web-192-0-2-10") {
		t.Errorf("got %q, want an event that names the VirtualServer", text)
	}
	s.create(web("other"))
	s.work("other")
	s.want("other", "192.0.2.11")
	var server v1alpha1.VirtualServer
	if err := s.api.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: "other-192-0-2-11"}, &server); err != nil {
		t.Fatal(err)
	}
	server.Labels = nil
	if err := s.api.Update(t.Context(), &server); err != nil {
		t.Fatal(err)
	}
	s.work("other")
	if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(&server), &server); err != nil || server.Labels[v1alpha1.LabelService] != "other" {
		t.Errorf("it has labels %v, and %v", server.Labels, err)
	}
}

// TestWhoLosesAnAddressIsLookedAt, since another manager may have taken it back.
func TestWhoLosesAnAddressIsLookedAt(t *testing.T) {
	s := newSetting(t)
	before := &v1alpha1.AddressClaim{Spec: v1alpha1.AddressClaimSpec{
		Address: "192.0.2.1", Holders: []v1alpha1.AddressHolder{{Namespace: "shop", Service: "web"}},
	}}
	after := before.DeepCopy()
	after.Spec.Holders = nil
	if names := s.made.claimChanged(before, after); !slices.Equal(names, []types.NamespacedName{{Namespace: "shop", Name: "web"}}) {
		t.Errorf("%v are looked at, want shop/web", names)
	}
}

// TestClaimsAreNamedByTheirAddresses in a form that objects' names allow.
func TestClaimsAreNamedByTheirAddresses(t *testing.T) {
	for text, want := range map[string]string{"192.0.2.1": "192.0.2.1", "2001:db8::1": "2001-0db8-0000-0000-0000-0000-0000-0001"} {
		if got := v1alpha1.AddressClaimName(netip.MustParseAddr(text)); got != want {
			t.Errorf("the claim of %s is %s, want %s", text, got, want)
		}
	}
}

func TestExtraClassesAreServed(t *testing.T) {
	s := newSetting(t, "192.0.2.0/24")
	s.made.ExtraClasses = []string{"metallb"}
	class := func(name string) func(*corev1.Service) {
		return func(s *corev1.Service) { s.Spec.LoadBalancerClass = &name }
	}
	s.create(web("listed", class("metallb")), web("other", class("purelb")))
	s.work("listed", "other")
	s.want("listed", "192.0.2.1")
	s.want("other")
}
