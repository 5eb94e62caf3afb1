//go:build rig

package native

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/growth"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

var soakRounds = flag.Int("rounds", 3, "rounds of TestSoak after the first")

const (
	soakSteps    = 4  // in a round
	podsPerApp   = 48 // All are replaced three times in a step.
	soakPreviews = 12 // in a step
	soakNodes    = 3  // All are replaced in a step.
	// restTime lets deleted VIPs linger for their minute. They would raise the early figures, and so hide a small leak.
	restTime = 70 * time.Second
	// soakTimeout limits each wait. It only has to end a test that has failed.
	soakTimeout = 3 * time.Minute
)

type soak struct {
	*rigtest.Rig

	worker    *rigtest.Node
	processes []*process
	nodes     []string
	apps      []*soakApp
	hosts     *v1alpha1.VirtualServer
	// made counts what has been created, by kind. It also provides new names and addresses.
	made map[string]int
}

func (s *soak) next(kind string) int { s.made[kind]++; return s.made[kind] }

// TestSoak replaces pods, Services, namespaces, nodes, external hosts and directors in rounds. Each round ends in the same
// small state, so a figure that stays higher depends on history. The flag -profiles keeps the heap profiles and the logs:
//
//	go tool pprof -top -diff_base early-standby.pprof late-standby.pprof
func TestSoak(t *testing.T) {
	s := newSoak(t)
	defer s.checkLogs(t)
	s.round(t)
	time.Sleep(restTime)
	early := s.sample(t, "early")
	for range *soakRounds {
		s.round(t)
	}
	growth.WantNone(t, early, soakTimeout, func() growth.Sample { return s.sample(t, "late") })
}

func (s *soak) round(t *testing.T) {
	t.Helper()
	round := s.next("rounds")
	for step := range soakSteps {
		s.step(t, step == 1 && round%3 == 1)
	}
	s.visitingDirector(t, round)
	s.await(t, s.apps)
	s.endReservations(t)
	t.Logf("%s: %v", time.Now().Format(time.TimeOnly), s.made)
}

func newSoak(t *testing.T) *soak {
	t.Helper()
	r := newSite(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0] = v1alpha1.AllowRule{Addresses: []v1alpha1.AddressRange{"10.10.192.0/24"}, RealServers: []v1alpha1.AddressRange{"10.10.0.0/17"}}
		spec.Allow = append(spec.Allow, v1alpha1.AllowRule{
			Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{simulation.VIPRange}, Egress: v1alpha1.PermissionAllowed,
		})
		spec.Egress = &v1alpha1.PoolEgress{PodNetworks: []v1alpha1.AddressRange{"10.128.0.0/9"}}
	})
	rigtest.Respond(t, farm, ":80")
	names := []string{"active", "standby"}
	addDirectors(t, r, current, len(names))
	s := &soak{Rig: r, worker: addNode(t, r, network.Worker(1), nil), made: map[string]int{}}
	rigtest.Sh(t, s.worker.Name, "ip link add cni0 up type veth peer name pods; ip link set pods up; ip address add 10.128.0.1/14 dev cni0")
	for i, name := range names {
		s.processes = append(s.processes, processOf(name, r.Directors[i], r.Directors[i].Director))
	}
	s.processes = append(s.processes, processOf("agent", s.worker, s.worker.Agent), processOf("manager", s.worker, s.worker.Manager))
	for _, p := range s.processes {
		p.daemon.Env = append(p.daemon.Env, "GODEBUG=memprofilerate=4096")
		p.daemon.Start(t)
		if p.name == "active" {
			r.AwaitHolder(t, r.Directors[0])
		}
	}
	s.addNodes(t)
	for n := range 4 {
		s.apps = append(s.apps, &soakApp{namespace: metav1.NamespaceDefault, name: fmt.Sprint("app-", n), sticky: n == 1})
	}
	s.expose(t, s.apps, podsPerApp)
	s.await(t, s.apps)
	// The second VirtualServer has a server that is dead throughout.
	for n, servers := range [][]string{{"10.10.64.1"}, {"10.10.64.1", "10.10.15.1"}} {
		vs := harness.VirtualServer(fmt.Sprint("hosts-", n), netip.AddrFrom4([4]byte{10, 10, 192, byte(1 + n)}), nil)
		for _, server := range servers {
			vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(server)})
		}
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckTCP, Interval: metav1.Duration{Duration: time.Second}}}
		s.hosts = cmp.Or(s.hosts, vs)
		rigtest.Must(t, s.API.Create(t.Context(), vs))
	}
	r.AwaitCandidates(t)
	return s
}

// step replaces everything once. With outage, the old objects disappear while the API server is down, so no watch reports that.
func (s *soak) step(t *testing.T, outage bool) {
	t.Helper()
	oldNodes := s.addNodes(t)
	s.replaceHosts(t)
	s.passingInterfaces(t)
	for range 3 {
		s.replacePods(t, s.apps, podsPerApp)
		s.awaitAgent(t, s.apps)
	}
	var previews []*soakApp
	for n := range soakPreviews {
		previews = append(previews, &soakApp{namespace: fmt.Sprint("preview-", s.next("previews")), name: "web", local: n%4 == 0, sticky: n%4 == 1})
	}
	s.expose(t, previews, 4)
	if outage {
		s.next("API restarts")
		// The manager would exit without its Lease, and lose its history.
		resume := s.worker.Manager.Pause(t)
		start := s.StopAPI(t)
		var keys []string
		for _, app := range previews {
			for _, kind := range []string{"pods", "services/specs", "endpointslices", "lvs-operator.io/virtualservers"} {
				keys = append(keys, kind+"/"+app.namespace+"/")
			}
			keys = append(keys, "namespaces/"+app.namespace)
		}
		for _, name := range oldNodes {
			keys = append(keys, "minions/"+name, "lvs-operator.io/realservernodes/"+name)
		}
		s.etcd(t, nil, keys)
		start()
		resume()
		s.reportNodes(t, s.apps)
	} else {
		s.remove(t, previews)
	}
	for _, name := range oldNodes {
		s.deleteNode(t, name)
		rigtest.Sh(t, "", fmt.Sprintf("ip link del h-%s; ip netns del %[1]s", name))
	}
}

// addNodes replaces s.nodes with hosts that have new names, addresses and MAC addresses, and returns the old ones.
func (s *soak) addNodes(t *testing.T) (old []string) {
	t.Helper()
	old, s.nodes = s.nodes, nil
	for range soakNodes {
		n := s.next("nodes")
		host := network.Host{
			Name: fmt.Sprintf("auto%05d", n), MAC: fmt.Sprintf("52:54:00:22:%02x:%02x", n/256, n%256),
			Addresses: []string{fmt.Sprintf("10.10.%d.%d/16", 16+n/250, 1+n%250)}, Setup: []string{"route add local 240.0.0.0/4 dev lo"},
		}
		agent := &v1alpha1.RealServerNode{Name: host.Name, Spec: v1alpha1.RealServerNodeSpec{NodeName: host.Name}}
		rigtest.Must(t, errors.Join(network.Add(t.Context(), host), s.API.AddNode(t.Context(), host, nil), s.API.Create(t.Context(), agent)))
		agent.Status.Addresses = host.Addresses
		agent.Status.Capabilities = []v1alpha1.Capability{v1alpha1.CapabilityServiceDNAT, v1alpha1.CapabilityPortRanges, v1alpha1.CapabilityDeliveryProbe}
		meta.SetStatusCondition(&agent.Status.Conditions, metav1.Condition{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonReady})
		rigtest.Must(t, s.API.Status().Update(t.Context(), agent))
		s.nodes = append(s.nodes, host.Name)
	}
	return old
}

// deleteNode also deletes what the garbage collector would.
func (s *soak) deleteNode(t *testing.T, name string) {
	t.Helper()
	named := metav1.ObjectMeta{Name: name}
	for _, object := range []client.Object{&corev1.Node{ObjectMeta: named}, &v1alpha1.RealServerNode{ObjectMeta: named}, &v1alpha1.Director{ObjectMeta: named}} {
		rigtest.Must(t, client.IgnoreNotFound(s.API.Delete(t.Context(), object)))
	}
}

// visitingDirector adds a director on a new node, replaces its pod, and removes the node.
func (s *soak) visitingDirector(t *testing.T, round int) {
	t.Helper()
	host := network.Workstation(41 + round%59)
	host.Name = fmt.Sprint("visitor", s.next("director nodes"))
	node := addNode(t, s.Rig, host, map[string]string{objects.DirectorLabel: "true"})
	for range 2 {
		s.next("director starts")
		node.Director.Start(t)
		node.Director.AwaitReady(t)
		node.Director.Stop(t)
	}
	node.PowerOff(t)
	s.deleteNode(t, node.Name)
}

// passingInterfaces adds and deletes a pod's interface and route on each real node.
func (s *soak) passingInterfaces(t *testing.T) {
	t.Helper()
	n := s.next("interfaces")
	commands := []string{fmt.Sprintf("link add veth%d up type veth peer name peer%[1]d", n), fmt.Sprintf("route add 10.250.%d.%d dev veth%d", n/250, 1+n%250, n)}
	if n > 1 {
		commands = append(commands, fmt.Sprint("link del veth", n-1))
	}
	for _, node := range append([]*rigtest.Node{s.worker}, s.Directors...) {
		rigtest.Must(t, network.Batch(t.Context(), "ip", commands, "-n", node.Name))
	}
}

func (s *soak) replaceHosts(t *testing.T) {
	t.Helper()
	var servers []string
	for range 5 {
		servers = append(servers, fmt.Sprintf(`{"address":%q}`, simulation.NodeIP(s.next("external hosts"))))
	}
	s.Patch(t, s.hosts, `{"spec":{"realServers":[`+strings.Join(servers, ",")+`]}}`)
}
