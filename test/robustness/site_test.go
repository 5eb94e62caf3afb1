//go:build rig

package robustness

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

// vips has an IPv4 and an IPv6 address for each service.
var vips = map[robustness.Service][]string{
	robustness.Node:     {"192.168.11.200", "fd00:11::200"},
	robustness.DR:       {"192.168.11.201", "fd00:11::201"},
	robustness.NAT:      {"192.168.11.202", "fd00:11::202"},
	robustness.Floating: {"192.168.11.203", "fd00:11::203"},
	robustness.Selected: {"192.168.11.204", "fd00:11::204"},
	robustness.Added:    {"192.168.11.205", "fd00:11::205"},
	robustness.Racks:    {"203.0.113.10", "2001:db8:113::10"},
	robustness.BGP:      {"203.0.113.10", "2001:db8:113::10"},
}

// drServers has the addresses of robustness.DRHosts in each family.
var drServers = [][]string{{rigtest.RS1IP, rigtest.RS2IP}, {rigtest.RS1IPv6, rigtest.RS2IPv6}}

var workerLabels = map[string]string{"role": "worker"}

var gateways = []string{"10.70.0.1", "fd00:70::1"}

// site is the installation under test. Its maps do not change after newSite.
type site struct {
	*rigtest.Rig
	nodes map[string]*rigtest.Node
	hosts map[string]*server
	pods  map[string]*pod
	// managerMu is held by whoever stops or starts the manager.
	managerMu sync.Mutex
}

func newSite(t *testing.T) *site {
	s := &site{Rig: rigtest.NewEmpty(t, poolSpec(t)), nodes: map[string]*rigtest.Node{}, hosts: map[string]*server{}, pods: map[string]*pod{}}
	if traits.Has(robustness.ARPSuppression) {
		rigtest.Must(t, network.SuppressARP(t.Context(), network.Outside()...))
	}
	s.Create(t, &corev1.Secret{
		Namespace: objects.Namespace, Name: v1alpha1.BGPSecret, StringData: map[string]string{"router": "PASSWORD"},
	})
	if *racks {
		rigtest.StartFabric(t, rigtest.BIRD)
	} else {
		rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	}
	for i := range robustness.Directors {
		host := network.Director(i + 1)
		host.Back = network.BackAddresses(21 + i)
		s.Directors = append(s.Directors, s.addNode(t, host, map[string]string{objects.DirectorLabel: "true"}))
	}
	s.Directors[0].Director.Start(t)
	for i := range robustness.Workers {
		s.addNode(t, network.Worker(i+1), maps.Clone(workerLabels))
	}
	if !*racks {
		s.addHosts(t)
		s.selectWorkers(t)
	}
	s.addService(t)
	s.AwaitHolder(t, s.Directors[0])
	for _, name := range robustness.Nodes {
		for _, daemon := range s.daemons(name) {
			if daemon != s.Directors[0].Director {
				daemon.Start(t)
			}
		}
	}
	s.awaitSteady(t)
	return s
}

func poolSpec(t *testing.T) func(*v1alpha1.DirectorPoolSpec) {
	return func(spec *v1alpha1.DirectorPoolSpec) {
		spec.BGP = rigtest.GuideBGP(t)
		spec.Election.Preemption.Delay = &metav1.Duration{Duration: 13 * time.Second}
		if *racks {
			useRacks(spec)
			return
		}
		for _, gateway := range gateways {
			spec.Gateways = append(spec.Gateways, v1alpha1.Gateway{Address: v1alpha1.IPAddress(gateway)})
		}
		spec.Allow = []v1alpha1.AllowRule{
			{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: convert[v1alpha1.AddressRange](vips[robustness.Node])},
			{
				Addresses: []v1alpha1.AddressRange{
					"192.168.11.201-192.168.11.205", "fd00:11::201-fd00:11::205", "203.0.113.10", "2001:db8:113::10",
				},
				Nodes:       &v1alpha1.NodeGrant{Ports: []v1alpha1.GrantedPort{{Port: 80}, {Port: 80, Protocol: v1alpha1.ProtocolUDP}}},
				RealServers: []v1alpha1.AddressRange{"0.0.0.0/0", "::/0"},
			},
		}
		allowEgress(spec)
	}
}

func convert[T ~string](texts []string) (all []T) {
	for _, text := range texts {
		all = append(all, T(text))
	}
	return all
}

func (s *site) addNode(t *testing.T, host network.Host, labels map[string]string) *rigtest.Node {
	if *racks {
		host = host.InRack(rackOf[host.Name])
		labels[rigtest.RackLabel] = fmt.Sprint(rackOf[host.Name])
	}
	host.Sysctls = []string{"net.ipv6.conf.all.forwarding=1"}
	s.nodes[host.Name] = s.AddNode(t, withTraits(host), labels)
	finishBoot(t, host.Name)
	return s.nodes[host.Name]
}

// mountStateDir gives a director a file system that an event can fill.
func mountStateDir(t *testing.T, host string) {
	dir := stateDir(host)
	rigtest.Must(t, os.MkdirAll(dir, 0o700))
	rigtest.Must(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=256k"))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
}

func stateDir(host string) string { return filepath.Join(network.StateDir(host), "director") }

// daemons returns the programs of a node by name.
func (s *site) daemons(host string) map[string]*rigtest.Daemon {
	all := map[string]*rigtest.Daemon{}
	if slices.Contains(robustness.Directors, host) {
		all[robustness.Director] = s.nodes[host].Director
	}
	if slices.Contains(robustness.PodNodes, host) {
		all[robustness.Agent] = s.nodes[host].Agent
	}
	if host == robustness.Workers[0] {
		all[robustness.Manager] = s.nodes[host].Manager
	}
	return all
}

// addHosts starts the external real servers and creates their VirtualServers.
func (s *site) addHosts(t *testing.T) {
	direct := slices.Concat(vips[robustness.Floating], vips[robustness.DR], vips[robustness.BGP], vips[robustness.Added])
	for _, host := range robustness.DRHosts {
		rigtest.Start(t, host, network.BinDir+"/realserver", "run", "--state-dir", network.StateDir(host), "--vip", strings.Join(direct, ","))
		s.hosts[host] = startServer(t, host, host, direct)
	}
	var translated [2][]string
	for i, host := range robustness.NATHosts {
		rigtest.Must(t, network.Add(t.Context(), network.BackServer(host, 11+i, 1)))
		own := []string{fmt.Sprintf("10.70.0.%d", 11+i), fmt.Sprintf("fd00:70::%d", 11+i)}
		for family, address := range own {
			translated[family] = append(translated[family], address)
		}
		s.hosts[host] = startServer(t, host, host, own)
	}
	for family, lan := range drServers {
		dr := virtualServer(robustness.DR, family, lan...)
		dr.Spec.SourceRanges = append(dr.Spec.SourceRanges, "192.168.11.0/24", "fd00:11::/64")
		s.Create(t, dr)
		bgp := virtualServer(robustness.BGP, family, lan...)
		bgp.Spec.Scheduler = v1alpha1.SchedulerMaglevHashing
		bgp.Spec.SchedulerFlags = []v1alpha1.SchedulerFlag{v1alpha1.SchedulerFlagPort}
		s.Create(t, bgp)
		floating := virtualServer(robustness.Floating, family, lan...)
		floating.Spec.Scheduler = ""
		floating.Spec.Floating = &v1alpha1.Floating{}
		s.Create(t, floating)
		nat := virtualServer(robustness.NAT, family, translated[family]...)
		nat.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNAT
		s.Create(t, nat)
	}
}

// selectWorkers makes the workers themselves the real servers of a service.
func (s *site) selectWorkers(t *testing.T) {
	for _, name := range robustness.Workers {
		node := s.nodes[name]
		own := []string{node.IP(), netip.MustParsePrefix(node.Addresses[1]).Addr().String()}
		patch := fmt.Appendf(nil, `[{"op":"add","path":"/status/addresses/-","value":{"type":"InternalIP","address":%q}}]`, own[1])
		object := &corev1.Node{Name: name}
		rigtest.Must(t, s.API.Status().Patch(t.Context(), object, client.RawPatch("application/json-patch+json", patch)))
		s.hosts[name] = startServer(t, name, name, own)
	}
	for family := range vips[robustness.Selected] {
		vs := virtualServer(robustness.Selected, family)
		vs.Spec.NodeSelector = &metav1.LabelSelector{MatchLabels: workerLabels}
		s.Create(t, vs)
	}
}

// virtualServer checks its servers so that a dead one is found within 4 s. The family is an index of vips.
func virtualServer(service robustness.Service, family int, servers ...string) *v1alpha1.VirtualServer {
	return rigtest.Web(fmt.Sprintf("%s-%d", service, family), vips[service][family], func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
		spec.RealServers = nil
		for _, address := range servers {
			spec.RealServers = append(spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(address), Weight: new(int32(1))})
		}
		check := &spec.HealthChecks[0]
		check.Port = 80
		check.Interval.Duration = 2 * time.Second
		check.Timeout.Duration = time.Second
		check.FailureThreshold = 2
	})
}

// addService creates a dual-stack Service with a pod on each of robustness.PodNodes.
func (s *site) addService(t *testing.T) {
	s.Create(t, &corev1.Service{
		Namespace: metav1.NamespaceDefault, Name: string(robustness.Node),
		Annotations: map[string]string{v1alpha1.AnnotationEgress: strconv.FormatBool(!*racks)},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, IPFamilyPolicy: new(corev1.IPFamilyPolicyRequireDualStack), Selector: podLabels,
			Ports: []corev1.ServicePort{{Name: "tcp", Port: 80}, {Name: "udp", Port: 80, Protocol: corev1.ProtocolUDP}},
		},
	})
	for _, host := range robustness.PodNodes {
		s.pods[host] = s.addPod(t, host, 2)
	}
}

// awaitSteady waits until all servers are up and all directors are warm and have a BGP session.
func (s *site) awaitSteady(t *testing.T) {
	s.AwaitCandidates(t)
	for _, node := range s.Directors {
		node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	}
	var list v1alpha1.VirtualServerList
	rigtest.Eventually(t, 2*time.Minute, func() error {
		rigtest.Must(t, s.API.List(t.Context(), &list))
		route := rigtest.Sh(t, network.Router, "ip route show "+vips[robustness.BGP][0])
		if *racks {
			route += rigtest.Sh(t, network.SecondLeaf, "ip route show "+vips[robustness.Racks][0])
		}
		if !slices.ContainsFunc(list.Items, belongsToService) || strings.Count(route, "via 192.168") != len(s.Directors) {
			return fmt.Errorf("there are %d VirtualServers, and the router has the route %q", len(list.Items), route)
		}
		return nil
	})
	for _, vs := range list.Items {
		if vs.Spec.Egress != nil {
			s.AwaitCondition(t, vs.Name, v1alpha1.ConditionEgressReady, v1alpha1.ReasonReady)
		}
		if vs.Spec.Floating != nil {
			s.AwaitCondition(t, vs.Name, v1alpha1.ConditionReady, v1alpha1.ReasonReady) // Its spare is not ready.
		} else {
			s.AwaitReady(t, vs.Name)
		}
	}
}

func belongsToService(vs v1alpha1.VirtualServer) bool { return vs.Labels[v1alpha1.LabelService] != "" }
