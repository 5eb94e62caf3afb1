//go:build rig

package lifecycle

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness/application"
)

// internalClientsOf returns the manager's mode that the seed selects. Half of the seeds have the default.
func internalClientsOf(seed uint64) string {
	modes := []string{"Auto", "Auto", "Directors", "ClusterProxy"}
	return modes[seed/2%uint64(len(modes))]
}

// twinSite is a small cluster with kube-proxy, in which each Service has a twin.
type twinSite struct {
	*site

	// family is an index of addresses.
	family int
	policy corev1.ServiceExternalTrafficPolicy
	ipMode corev1.LoadBalancerIPMode
	// clients are the names of hosts.
	clients []string
	// announcers has the node to which the router sends the traffic of each Service's twin.
	announcers map[*service]*machine
}

func newTwinSite(t *testing.T, seed uint64) *twinSite {
	internalClients := internalClientsOf(seed)
	s := &twinSite{family: int(seed % 2), policy: corev1.ServiceExternalTrafficPolicyCluster, announcers: map[*service]*machine{}}
	if seed%3 == 0 {
		s.policy = corev1.ServiceExternalTrafficPolicyLocal
	}
	s.ipMode = corev1.LoadBalancerIPModeVIP
	if internalClients == "Directors" && s.policy == corev1.ServiceExternalTrafficPolicyCluster {
		s.ipMode = corev1.LoadBalancerIPModeProxy
	}
	s.site = newEmptySite(t, seed, layout{overlay: true})
	s.serve = func(ctx context.Context, p *pod) error { return application.Serve(ctx, p.name, podPort) }
	s.prepare = func(m *machine) { s.prepareNode(m, internalClients) }
	s.filterPodBridges()
	s.addMachines(network.Director(1), network.Director(2), network.Director(3), network.Worker(1))
	s.addClients()
	s.AwaitCandidates(t)
	s.services = []*service{{name: "web", replicas: 2}, {name: "game", replicas: 1}}
	for i, v := range s.services {
		v.families = []int{s.family}
		v.twinVIP = fmt.Sprint([]string{"192.168.11.", "fd00:11::"}[s.family], 150+i)
		s.expose(v)
	}
	rigtest.Eventually(t, 3*time.Minute, s.ready)
	s.awaitSynced()
	s.awaitIPMode()
	s.traffic.zero = time.Now()
	s.logf("the site has flowCache %t, internalClients %s, the policy %s and the VIP %s",
		s.machines[0].FlowCache, internalClients, s.policy, s.services[0].vips[0])
	return s
}

// prepareNode starts kube-proxy before the operator, as in a cluster that moves from MetalLB.
func (s *twinSite) prepareNode(m *machine, internalClients string) {
	m.Manager.Flags = []string{"--internal-clients=" + internalClients}
	pods := m.podAddresses(0)
	m.Patch(s.t, fmt.Sprintf(`{"spec":{"podCIDR":"%s/24","podCIDRs":["%[1]s/24","%s/64"]}}`, pods[0], netip.MustParseAddr(pods[1])))
	rigtest.Sh(s.t, m.Name, "nft delete table inet kube-proxy")
	rigtest.Start(s.t, m.Name, network.BinDir+"/kube-proxy", "--kubeconfig", network.Kubeconfig("admin"), "--hostname-override", m.Name,
		"--proxy-mode=iptables", "--cluster-cidr=10.244.0.0/16,fd00:244::/32", "--conntrack-max-per-core=0")
	rigtest.Eventually(s.t, time.Minute, func() error {
		_, err := network.Run(s.t.Context(), m.Name, "", "iptables", "-t", "nat", "-S", "KUBE-SERVICES")
		return err
	})
}

func (s *twinSite) addClients() {
	s.clients = []string{network.Far}
	for _, m := range s.machines {
		s.clients = append(s.clients, m.Name, m.client.name)
	}
	directors, worker := s.machines[:3], s.machines[3]
	for _, end := range []string{pick(s.site, directors).Name, pick(s.site, directors).client.name, worker.Name, worker.client.name} {
		s.clients = append(s.clients, s.addTunnel(end))
	}
}

// expose creates a Service, its twin and their pods.
func (s *twinSite) expose(v *service) {
	ours := v.singleStack()
	ours.Spec.ExternalTrafficPolicy = s.policy
	twin := ours.DeepCopy()
	twin.Name = v.twinName()
	twin.Spec.LoadBalancerClass = new("example.com/twin")
	s.must(s.API.Create(s.t.Context(), ours))
	s.must(s.API.Create(s.t.Context(), twin))
	twin.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: v.twinVIP}}
	s.must(s.API.Status().Update(s.t.Context(), twin))
	s.scale(v)
	s.announceTwin(v)
}

// awaitIPMode makes sure that the run tests the path that its values stand for.
func (s *twinSite) awaitIPMode() {
	for _, v := range s.services {
		rigtest.Eventually(s.t, time.Minute, func() error {
			object := v.object()
			s.must(s.API.Get(s.t.Context(), client.ObjectKeyFromObject(object), object))
			if ingress := object.Status.LoadBalancer.Ingress; len(ingress) == 0 || *ingress[0].IPMode != s.ipMode {
				return fmt.Errorf("%s lacks the ipMode %s: %v", v.name, s.ipMode, object.Status.String())
			}
			return nil
		})
	}
	time.Sleep(podBound)
}

// announceTwin does the work of MetalLB's speakers. With the policy Local, the node must have a serving pod.
func (s *twinSite) announceTwin(v *service) {
	eligible := s.machines
	if s.policy == corev1.ServiceExternalTrafficPolicyLocal {
		eligible = s.machinesOf(s.podsWhere(func(p *pod) bool { return p.service == v && p.ready }))
	}
	if slices.Contains(eligible, s.announcers[v]) {
		return
	}
	s.announcers[v] = eligible[0]
	announcement := "neigh replace " + v.twinVIP + " dev eth0 nud permanent lladdr " + eligible[0].MAC
	s.ip(network.Router, announcement)
	if s.ipMode == corev1.LoadBalancerIPModeVIP {
		// kube-proxy lets the invalid segments of the worker's processes escape to whichever node announces an address.
		s.ip(s.machines[len(s.machines)-1].Name, announcement)
	}
}

func (*twinSite) machinesOf(pods []*pod) (machines []*machine) {
	for _, p := range pods {
		machines = append(machines, p.machine)
	}
	return machines
}
