//go:build e2e && rollback

package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

const (
	rollbackVIP, rollbackVIP6 = "192.168.11.200", "fd00:11::200"
	natVIP, natGateway        = "192.168.11.201", "192.168.11.254"
	// rollbackRate is the number of new connections per second to each VIP.
	rollbackRate = 5
)

// releasedExampleValues are those of the release's examples/values.yaml, which its manual tells every user to copy.
var releasedExampleValues = []string{"services.internalClients=Auto", "services.excludedStandby=true", "pool.ipvs.tcpTimeout=3h"}

// TestRollback upgrades from the release of -from and returns to it, as docs/upgrade.md describes. No
// request may fail, and the same connections must stay open throughout.
func TestRollback(t *testing.T) {
	if *from == "" {
		t.Fatal("-from must name the source tree of the last release")
	}
	t.Run("lone", func(t *testing.T) { upgradeAndRollBack(t, 1) })
	t.Run("pair", func(t *testing.T) { upgradeAndRollBack(t, 2) })
}

func upgradeAndRollBack(t *testing.T, directors int) {
	nodes := cluster.Defaults(*labName)
	nodes.Directors = directors
	values := slices.Concat(releasedExampleValues, egressValues, []string{serviceRange, "pool.gateways[0].address=" + natGateway})
	s := newSuite(t, nodes, values...)
	if directors > 1 {
		s.labelDirector2(t, new("true"))
	}
	// The router's cache would otherwise hide a VIP for which no node answers.
	s.run(t, cluster.Router, "sh", "-ec", "cd /proc/sys/net; echo 2 | tee ipv[46]/neigh/eth0/base_reachable_time ipv[46]/neigh/eth0/delay_first_probe_time")
	next, err := deploy.New(t.Context(), s.lab, os.Stdout)
	noError(t, err)
	addresses := s.serveEachMethod(t)
	s.awaitAllDirectors(t)
	mail := s.newEgressSite(t, "web")
	callers := mail.callFromVIP(t, director1, worker)
	wantOpen := s.holdAll(t, cluster.Far, addresses...)
	released := s.awaitImage(t, func(string) bool { return true })

	s.wantNoFailure(t, "upgrade", addresses, func() {
		noError(t, next.Install(t.Context(), append(withCache(values), "crds.enabled=true")...))
		s.awaitImage(t, func(image string) bool { return image != released })
	})
	wantOpen()
	callers = append(callers, mail.callFromVIP(t, director1, worker)...)
	wantEchoes(t, callers)
	s.wantNoFailure(t, "rollback", addresses, func() {
		noError(t, next.Helm(t.Context(), "rollback", deploy.Release, "--namespace", deploy.Namespace))
		s.awaitImage(t, func(image string) bool { return image == released })
	})
	wantOpen()
	wantEchoes(t, append(callers, mail.callFromVIP(t, worker)...))

	// The release must also be able to add VIPs, and to remove those that this version has changed.
	added := loadBalancer("added", 80, intstr.FromInt32(cniPort), map[string]string{"kind": "web"})
	s.mustCreate(t, added)
	s.awaitAnswers(t, outsideClient(cluster.Far), map[string]string{httpAddress(s.awaitAddress(t, added)): "web-"})
	noError(t, s.api.Delete(t.Context(), s.virtualServer(t, "direct")))
	await(t, 3*time.Minute, func() string { return s.run(t, director1, "ip", "route", "show", "table", "local", rollbackVIP) })
}

// awaitAllDirectors waits until a restart of any director should go unnoticed.
func (s *suite) awaitAllDirectors(t *testing.T) {
	if s.lab.Config().Directors == 1 {
		s.awaitDirector(t, director1)
		s.awaitDirectorCondition(t, director1, v1alpha1.ConditionKernelAnswers, v1alpha1.ReasonAlone)
		return
	}
	s.awaitPair(t)
	noError(t, deploy.AwaitConnectionSync(t.Context(), s.api))
}

// serveEachMethod creates VirtualServers with direct routing and NAT, and Services with both traffic
// policies. It returns their addresses, once they preserve that of the client behind the router.
func (s *suite) serveEachMethod(t *testing.T) []string {
	servers := func(addresses ...v1alpha1.IPAddress) func(*v1alpha1.VirtualServerSpec) {
		return func(spec *v1alpha1.VirtualServerSpec) {
			spec.HealthChecks[0].Interval = duration(2 * time.Second)
			spec.RealServers = nil
			for _, address := range addresses {
				spec.RealServers = append(spec.RealServers, v1alpha1.RealServer{Address: address})
			}
		}
	}
	s.createReady(t, newVirtualServer("direct", rollbackVIP, servers(rs1, rs2)))
	s.createReady(t, newVirtualServer("ipv6", rollbackVIP6, servers("fd00:11::135", "fd00:11::138")))
	for host, address := range map[string]string{cluster.RS1: rs1, cluster.RS2: rs2} {
		// Replies from a VIP keep using the router.
		s.run(t, host, "sh", "-c", "ip route add 192.168.12.0/24 via "+natGateway+" table 100 && ip rule add from "+address+" table 100")
	}
	nat := newVirtualServer("nat", natVIP, servers(rs1, rs2))
	nat.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNAT
	s.create(t, nat)
	addresses := []string{httpAddress(rollbackVIP), httpAddress(natVIP)}

	s.startPods(t, readyPod("web", director1), readyPod("web", worker))
	for _, policy := range []corev1.ServiceExternalTrafficPolicy{"Cluster", "Local"} {
		service := loadBalancer(strings.ToLower(string(policy)), 80, intstr.FromInt32(cniPort), map[string]string{"kind": "web"})
		service.Spec.ExternalTrafficPolicy = policy
		s.mustCreate(t, service)
		s.awaitPods(t, service.Name+"-"+strings.ReplaceAll(s.awaitAddress(t, service), ".", "-"), 2)
		addresses = append(addresses, vipOf(service))
	}
	want := map[string]string{httpAddress(rollbackVIP6) + "/client": "fd00:12::10"}
	for _, address := range addresses {
		want[address+"/client"] = "192.168.12.10"
	}
	s.awaitAnswers(t, outsideClient(cluster.Far), want)
	return append(addresses, httpAddress(rollbackVIP6))
}

// wantNoFailure sends requests from behind the router to each address during an event.
func (s *suite) wantNoFailure(t *testing.T, name string, addresses []string, event func()) {
	stops := map[string]func() load.Summary{}
	for _, address := range addresses {
		stops[address] = s.startTraffic(t, load.Options{
			Address: address, Network: "tcp", Rate: rollbackRate, Timeout: slowResponse, Dial: s.lab.Dial(cluster.Far),
		})
	}
	event()
	if *flowCache {
		s.awaitFlowCache(t)
	}
	s.awaitAllDirectors(t)
	for address, stop := range stops {
		sum := stop()
		t.Logf("%s, %s: %d of %d requests failed", name, address, sum.Failed, sum.Requests)
		if sum.Failed > 0 || len(sum.PerServer) != 2 {
			t.Errorf("want no failure and answers from both servers: %v, %v", sum.Errors, sum.PerServer)
		}
	}
	if t.Failed() {
		s.dumpState(t)
	}
}
