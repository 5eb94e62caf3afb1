//go:build rig

package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// layout is the part of the site that the seed selects.
type layout struct {
	// oneNode replaces two directors and two workers.
	oneNode bool
	// threeDirectors makes the first worker a director.
	threeDirectors bool
	// bgp lets the router learn all VIPs from the directors.
	bgp bool
	// sourceRoutes leaves the nodes no route to outside clients but that of "Nodes with two networks".
	sourceRoutes bool
	// overlay replaces routed pods with a bridge on each node, and VXLAN.
	overlay bool
}

func layoutOf(seed uint64) layout {
	if seed%5 == 0 {
		return layout{oneNode: true, sourceRoutes: seed%2 == 1}
	}
	return layout{threeDirectors: seed%4 >= 2, bgp: seed%3 == 0, sourceRoutes: seed%2 == 1}
}

// nodes returns the hosts of TestLifecycle. Directors are also on the network of the NAT servers.
func (l layout) nodes() []network.Host {
	director := func(n int) network.Host {
		host := network.Director(n)
		host.Back = network.BackAddresses(20 + n)
		return host
	}
	switch {
	case l.oneNode:
		return []network.Host{director(1)}
	case l.threeDirectors:
		return []network.Host{director(1), director(2), director(3), network.Worker(1)}
	default:
		return []network.Host{director(1), director(2), network.Worker(1), network.Worker(2)}
	}
}

// site does the work of kubelets, the network plugin and Kubernetes' controllers. Only the test's goroutine uses it.
type site struct {
	*rigtest.Rig
	layout

	t        *testing.T
	random   *rand.Rand
	traffic  *traffic
	machines []*machine
	services []*service
	// pods are those with an object, including strangers.
	pods []*pod
	// serial makes names and addresses unique.
	serial int
	// ended has the hosts whose connections the current event of TestEgress may end.
	ended map[string]bool
	// connections are those of TestLifecycle.
	connections *connections
	// checked has the listeners of the external hosts that pass their health checks.
	checked map[string][]net.Listener
	// configurePool changes the default pool to that of the site.
	configurePool func(*v1alpha1.DirectorPoolSpec)
	// serve starts the server in a Service's pod. prepare runs when a node has booted, before the operator's programs.
	serve   func(context.Context, *pod) error
	prepare func(*machine)
}

type service struct {
	name     string
	replicas int
	// families has 0 for IPv4 and 1 for IPv6, and vips an address for each.
	families []int
	vips     []string
	// twinVIP is empty without a twin.
	twinVIP string
	// persistent selects session affinity.
	persistent bool
}

func (v *service) twinName() string { return v.name + "-twin" }

var dualStack = []int{0, 1}

func allowServices(spec *v1alpha1.DirectorPoolSpec) {
	spec.Allow[0].Name = "services"
	spec.Allow[0].Services = v1alpha1.ServicesAutomatic
}

// newEmptySite returns a site without machines.
func newEmptySite(t *testing.T, seed uint64, l layout, changes ...func(*v1alpha1.DirectorPoolSpec)) *site {
	// More threads would only add wake-ups, which are expensive to emulate.
	t.Setenv("GOMAXPROCS", "1")
	configurePool := func(spec *v1alpha1.DirectorPoolSpec) {
		for _, change := range changes {
			change(spec)
		}
		allowServices(spec)
	}
	s := &site{
		Rig: rigtest.NewEmpty(t, configurePool), layout: l, t: t, configurePool: configurePool, checked: map[string][]net.Listener{},
		random: rand.New(rand.NewPCG(seed, 0)), traffic: newTraffic(t), ended: map[string]bool{}, prepare: func(*machine) {},
	}
	s.connections = newConnections(s.traffic.now)
	s.SeparateManagement = l.sourceRoutes
	return s
}

func newSite(t *testing.T, seed uint64, l layout) *site {
	s := newEmptySite(t, seed, l, l.allowExternal, func(spec *v1alpha1.DirectorPoolSpec) {
		if l.bgp {
			spec.BGP = rigtest.GuideBGP(t)
		}
	})
	s.serve = func(ctx context.Context, p *pod) error { return s.serveAndCapture(ctx, p.name, p.service.name) }
	s.services = []*service{
		{name: "logs", replicas: 1, families: dualStack},
		{name: "web", replicas: 3, families: dualStack},
		{name: "shop", replicas: 2, families: dualStack, persistent: true},
	}
	if l.bgp {
		s.startRouter()
	}
	s.addMachines(l.nodes()...)
	s.addExternalServices()
	s.addPersistentClients()
	for _, service := range s.services {
		s.must(s.API.Create(t.Context(), service.object()))
		if service.persistent && !l.oneNode {
			// A director's template selects only the node, so its loss shows only with pods on two nodes.
			s.add(service, s.machines[2])
			s.add(service, s.machines[3])
		}
		s.scale(service)
	}
	rigtest.Eventually(t, 3*time.Minute, s.allReady)
	if !l.oneNode {
		s.AwaitCandidates(t)
		s.awaitSynced()
		s.awaitRoutes()
	}
	s.traffic.connect("outside", network.Far)
	s.traffic.start(s.services)
	s.connections.directorBootedAt = 0 // No connection was open during the first boots.
	s.logf("the site is %+v, with the Services %v, %v and %v", l, *s.services[0], *s.services[1], *s.services[2])
	return s
}

func (s *site) serveAndCapture(ctx context.Context, host, service string) error {
	return errors.Join(s.traffic.serve(ctx, host, service), s.connections.capture.start(ctx, host))
}

func (s *site) allReady() error { return errors.Join(s.ready(), s.externalReady()) }

func (s *site) manager() *rigtest.Daemon { return s.machines[len(s.machines)-1].Manager }

func (s *site) must(err error) {
	s.t.Helper()
	rigtest.Must(s.t, err)
}

func (s *site) logf(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("%6.1f %s", s.traffic.now().Seconds(), fmt.Sprintf(format, args...))
}

func (s *site) next() int {
	s.serial++
	return s.serial
}

// wait sleeps, and then restarts a manager that has lost its Lease. No other exit is expected.
func (s *site) wait(d time.Duration) {
	time.Sleep(d)
	s.manager().RestartIfLogged(s.t, "leader election lost")
}

// awaitBounds returns when each flow has had to succeed.
func (s *site) awaitBounds() {
	s.wait(s.traffic.remainingAllowance() + 2*connectInterval + connectTimeout)
}

func (v *service) object() *corev1.Service {
	target := intstr.FromInt32(podPort)
	affinity := corev1.ServiceAffinityNone
	if v.persistent {
		affinity = corev1.ServiceAffinityClientIP
	}
	return &corev1.Service{
		Namespace: metav1.NamespaceDefault, Name: v.name,
		Spec: corev1.ServiceSpec{
			Type:            corev1.ServiceTypeLoadBalancer,
			IPFamilyPolicy:  new(corev1.IPFamilyPolicyRequireDualStack),
			SessionAffinity: affinity,
			Selector:        map[string]string{"app": v.name},
			Ports: []corev1.ServicePort{
				{Name: "tcp", Port: 80, TargetPort: target}, {Name: "udp", Port: 80, TargetPort: target, Protocol: corev1.ProtocolUDP},
			},
		},
	}
}

// singleStack is object for a Service with one family.
func (v *service) singleStack() *corev1.Service {
	object := v.object()
	object.Spec.IPFamilyPolicy = nil
	object.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}[v.families[0]:][:1]
	return object
}

func (s *site) virtualServers(v *service) []v1alpha1.VirtualServer {
	var list v1alpha1.VirtualServerList
	s.must(s.API.List(s.t.Context(), &list, client.MatchingLabels{v1alpha1.LabelService: v.name}))
	return list.Items
}

// ready returns an error unless each Service is Ready with all its pods, on the addresses that it had before.
func (s *site) ready() error {
	for _, v := range s.services {
		var vips []string
		for _, vs := range s.virtualServers(v) {
			status := vs.Status
			if !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) || int(status.RealServerCounts.Ready) != v.replicas {
				return fmt.Errorf("%s is not Ready with %d pods: %v %+v", vs.Name, v.replicas, status.Conditions, status.RealServers)
			}
			vips = append(vips, string(vs.Spec.Addresses[0]))
		}
		if v.vips == nil && len(vips) == len(v.families) {
			v.vips = vips
		}
		if len(vips) != len(v.families) || !slices.Equal(vips, v.vips) {
			return fmt.Errorf("%s has the addresses %v, and had %v", v.name, vips, v.vips)
		}
	}
	return nil
}

// awaitSynced accepts any reason, because directors that start together have no peer to learn connections from.
func (s *site) awaitSynced() {
	for _, node := range s.Directors {
		rigtest.Eventually(s.t, 3*time.Minute, func() error {
			if conditions := node.DirectorStatus(s.t).Conditions; !meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionConnectionsSynced) {
				return fmt.Errorf("%s has not synced its connections: %+v", node, conditions)
			}
			return nil
		})
	}
}

// These are docs/guides/uninstall.md and docs/guides/node-maintenance.md in the guest.
const (
	backupGuide      = network.BinDir + "/guides/uninstall.md"
	maintenanceGuide = network.BinDir + "/guides/node-maintenance.md"
)

// followGuide runs a code block of a guide.
func (s *site) followGuide(guide, block, variables string) { s.startGuide(guide, block, variables)() }

func (s *site) startGuide(guide, block, variables string) (wait func() string) {
	return rigtest.StartGuide(s.t, guide, block, variables)
}

func pick[T any](s *site, from []T) T { return from[s.random.IntN(len(from))] }
