//go:build rig

package rig

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

type spec = v1alpha1.VirtualServerSpec

// fault is one reason why a VIP does not answer. Each has a VirtualServer and a VIP of its own.
type fault struct {
	step, cause string
	// change modifies a VirtualServer without health checks, whose only real server is rs1.
	change func(*spec)
	// stage runs once that VirtualServer is Ready. It is nil if change alone is the fault.
	stage func(t *testing.T, vip string)
	// args replaces the default argument vs/NAME. VIP stands for the address.
	args string
	// mentions must appear in the output.
	mentions string
	// fixOn lists where the printed command must repair the fault: hosts, or "kubectl".
	fixOn []string
	// inCI selects one cause of each step for the short run.
	inCI bool
}

const answersFromStandby = `answers from director\d\.\n`

var byKubectl = []string{"kubectl"}

func (s site) namesCauses(t *testing.T) {
	t.Run("nothing is wrong", func(t *testing.T) {
		s.Serve(t, rigtest.Web("dual", webVIP6, func(spec *spec) {
			spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
		}))
		for _, subject := range []string{webVIP, rigtest.HTTP(webVIP), "vs/web", "svc/shop", webVIP6} {
			awaitLVS(t, "why "+subject, 0, answersFromStandby)
		}
	})
	for i, f := range append(s.configurationFaults(), s.networkFaults()...) {
		t.Run(f.cause, func(t *testing.T) {
			if !f.inCI {
				rigtest.Long(t)
			}
			s.wantCause(t, f, fmt.Sprintf("192.168.11.%d", 150+i))
		})
	}
}

func (s site) wantCause(t *testing.T, f fault, vip string) {
	vs := rigtest.Web(strings.ToLower(f.cause), vip, func(spec *spec) { spec.HealthChecks, spec.RealServers = nil, spec.RealServers[:1] })
	if f.change != nil {
		f.change(&vs.Spec)
	}
	if address := string(vs.Spec.Addresses[0]); address == vip || f.fixOn != nil {
		rigtest.AddVIP(t, network.RS1, address)
	}
	s.Create(t, vs)
	if f.stage != nil {
		s.AwaitReady(t, vs.Name)
		f.stage(t, vip)
	}
	why := "why " + strings.ReplaceAll(cmp.Or(f.args, "vs/"+vs.Name), "VIP", vip)
	result := awaitLVS(t, why, 1, `(?m)^FAIL +`+f.step+` `, "does not answer: "+f.cause+"\n", f.mentions, `troubleshooting.md#\w`)
	if f.fixOn == nil {
		return
	}
	command := regexp.MustCompile(`:\n    (.+)\nSee `).FindStringSubmatch(result.stdout)[1]
	for _, host := range f.fixOn {
		s.runFix(t, host, command)
	}
	awaitLVS(t, why, 0, answersFromStandby)
	wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(string(vs.Spec.Addresses[0])), 2))
}

// runFix runs a command that why has printed. The guest has no kubectl, so it interprets kubectl patch.
func (s site) runFix(t *testing.T, host, command string) {
	if host != "kubectl" {
		rigtest.Sh(t, host, command)
		return
	}
	if args, isPlugin := strings.CutPrefix(command, "kubectl lvs "); isPlugin {
		wantLVS(t, args, 0)
		return
	}
	m := regexp.MustCompile(`^kubectl (?:-n (\S+) )?patch (\S+) (\S+) --type=(json|merge) -p '([^']+)'$`).FindStringSubmatch(command)
	if m == nil {
		t.Fatalf("cannot run %q", command)
	}
	object := map[string]client.Object{
		"virtualservers.lvs-operator.io": &v1alpha1.VirtualServer{}, "directorpools.lvs-operator.io": &v1alpha1.DirectorPool{},
	}[m[2]]
	object.SetNamespace(m[1])
	object.SetName(m[3])
	rigtest.Must(t, s.API.Patch(t.Context(), object, client.RawPatch(types.PatchType("application/"+m[4]+"-patch+json"), []byte(m[5]))))
}

func withVIP(address v1alpha1.IPAddress) func(*spec) {
	return func(spec *spec) { spec.Addresses[0] = address }
}

func withServer(address v1alpha1.IPAddress) func(*spec) {
	return func(spec *spec) { spec.RealServers[0].Address = address }
}

func withPort(port int32) func(*spec) { return func(spec *spec) { spec.Ports[0].Port = port } }

// withPod selects one pod by its name.
func withPod(name string, port int32) func(*spec) {
	return func(spec *spec) {
		spec.RealServers, spec.Ports[0].TargetPort = nil, intstr.FromInt32(port)
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"name": name}}
	}
}

func withFailingCheck(spec *spec) {
	spec.HealthChecks = []v1alpha1.HealthCheck{
		{Name: "open", Type: v1alpha1.HealthCheckTCP}, {Name: "closed", Type: v1alpha1.HealthCheckTCP, Port: 81, FailureThreshold: 1},
	}
}

func (s site) configurationFaults() []fault {
	service := func(kind corev1.ServiceType, class *string) func(*testing.T, string) {
		return func(t *testing.T, _ string) {
			s.Create(t, &corev1.Service{
				Namespace: "default", Name: "second",
				Spec: corev1.ServiceSpec{Type: kind, LoadBalancerClass: class, Ports: []corev1.ServicePort{{Port: 8000}}},
			})
		}
	}
	return []fault{
		{step: "allocated", cause: "NotFound", args: "192.168.11.99"},
		{step: "allocated", cause: "PortNotExposed", change: withPort(81), args: "VIP:80", fixOn: byKubectl},
		{step: "allocated", cause: "NotLoadBalancer", stage: service(corev1.ServiceTypeClusterIP, nil), args: "svc/second"},
		{step: "allocated", cause: "NotHandled", stage: service(corev1.ServiceTypeLoadBalancer, new("example.com/other")), args: "svc/second"},
		{step: "allocated", cause: "RangeExhausted", stage: service(corev1.ServiceTypeLoadBalancer, nil), args: "svc/second", inCI: true},
		{step: "accepted", cause: "NoDirectorPool", change: func(spec *spec) { spec.DirectorPoolName = "other" }},
		{step: "accepted", cause: "AddressNotAllowed", change: withVIP("192.168.11.250"), fixOn: byKubectl, inCI: true},
		{step: "accepted", cause: "AddressReserved", change: withVIP("192.168.11.21")},
		{step: "accepted", cause: "RealServerNotAllowed", change: withServer("192.168.13.1")},
		{step: "accepted", cause: "Conflict", change: withVIP(webVIP)},
		{
			step: "firewall", cause: "ClientNotAllowed", args: "VIP --from 192.168.11.10", fixOn: byKubectl,
			change: func(spec *spec) { spec.SourceRanges = []v1alpha1.AddressRange{"192.168.12.0/24"} },
		},
		{step: "programmed", cause: "SchedulerUnavailable", change: func(spec *spec) { spec.Scheduler = rigtest.MissingScheduler }, fixOn: byKubectl, inCI: true},
		{step: "servers", cause: "NoRealServers", change: withPod("none", 80)},
		{step: "servers", cause: "NotAdjacent", change: withServer("192.168.12.10")},
		{step: "servers", cause: "AllRealServersDown", change: withFailingCheck, mentions: `"closed".*refused; check "open" passes`, inCI: true},
		{step: "servers", cause: "QuorumLost", change: func(spec *spec) {
			withFailingCheck(spec)
			spec.SorryServer = &v1alpha1.SorryServer{Address: rigtest.RS2IP}
		}},
		{step: "servers", cause: "AllDrained", fixOn: byKubectl, stage: func(t *testing.T, _ string) {
			wantLVS(t, "drain --force --virtualserver alldrained "+rigtest.RS1IP, 0)
		}},
	}
}

// shell stages a fault by a script on hosts, and reverts it when the test ends. VIP stands for the address.
func shell(script, revert string, hosts ...string) func(*testing.T, string) {
	return func(t *testing.T, vip string) {
		for _, host := range hosts {
			rigtest.Sh(t, host, strings.ReplaceAll(script, "VIP", vip))
			t.Cleanup(func() { rigtest.Sh(t, host, strings.ReplaceAll(revert, "VIP", vip)) })
		}
	}
}

func dropping(family, hook, match string, hosts ...string) func(*testing.T, string) {
	return shell(fmt.Sprintf("nft 'table %s fault { chain c { type filter hook %s priority 0; %s drop; }; }'", family, hook, match),
		"nft delete table "+family+" fault", hosts...)
}

func (s site) networkFaults() []fault {
	directors, worker, onWorker := []string{network.Director1, network.Director2}, s.worker.Name, withPod("shop-b", 80)
	return []fault{
		{
			step: "announced", cause: "AddressConflict", fixOn: []string{network.Router}, mentions: network.Outside()[0].MAC,
			stage: shell("ip address add VIP dev eth0", "ip address flush to VIP", network.Router),
		},
		{
			step: "announced", cause: "ServerAnswersARP", fixOn: []string{network.RS1}, mentions: rigtest.RS1IP,
			stage: shell("sysctl -w net.ipv4.conf.all.arp_ignore=0", "sysctl -w net.ipv4.conf.all.arp_ignore=1", network.RS1),
		},
		{step: "announced", cause: "NotResolved", stage: dropping("bridge", "forward", "arp saddr ip VIP", ""), inCI: true},
		{
			step: "firewall", cause: "DroppedBeforeIPVS", stage: dropping("inet", "input", "ip daddr VIP", directors...),
			mentions: "chain c of table inet fault", fixOn: directors, inCI: true,
		},
		{step: "VIP on server", cause: "ServerUnreachable", change: withServer("192.168.11.140")},
		{
			step: "VIP on server", cause: "VIPMissing", fixOn: []string{network.RS1}, inCI: true,
			stage: shell("ip address del VIP/32 dev lo", "ip address replace VIP/32 dev lo", network.RS1),
		},
		{step: "VIP on server", cause: "NotListening", change: withPort(81)},
		{step: "VIP on server", cause: "NotListeningOnVIP", change: withPort(82), stage: func(t *testing.T, _ string) {
			listener, err := network.Listen(t.Context(), network.RS1, rigtest.RS1IP+":82")
			rigtest.Must(t, err)
			t.Cleanup(func() { _ = listener.Close() })
		}},
		{step: "VIP on server", cause: "DroppedOnServer", stage: dropping("inet", "input", "ip daddr VIP tcp dport 80", network.RS1)},
		{step: "last hop", cause: "PodNotListening", change: withPod("shop-b", 81), mentions: "shop-b.* on worker1"},
		{
			step: "last hop", cause: "ForwardingDisabled", change: onWorker, fixOn: []string{worker},
			stage: shell("sysctl -w net.ipv4.ip_forward=0", "sysctl -w net.ipv4.ip_forward=1", worker),
		},
		{step: "last hop", cause: "DroppedOnNode", change: onWorker, stage: dropping("inet", "forward", "iifname eth0", worker), inCI: true},
		// The agent would repair its own rules, so another table keeps the packets from them.
		{step: "last hop", cause: "NotForwarded", change: onWorker, stage: shell(
			"nft 'table inet fault { chain c { type filter hook prerouting priority -400; ip daddr VIP tcp dport 80 drop; }; }'",
			"nft delete table inet fault", worker)},
		{step: "return path", cause: "AnswersLost", change: onWorker, stage: dropping("bridge", "forward", "ip saddr VIP", ""), inCI: true},
		{step: "return path", cause: "NoReturnRoute", stage: func(t *testing.T, vip string) {
			shell("ip route del 192.168.12.0/24", "ip route add 192.168.12.0/24 via 192.168.11.1", network.RS1)(t, vip)
			rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(vip), Rate: 2})
		}},
		// The remaining faults affect all VIPs.
		{step: "announced", cause: "LinkDown", stage: shell("ip link set eth0 down", "ip link set eth0 up", directors...)},
		{step: "announced", cause: "NoDirector", stage: func(t *testing.T, _ string) {
			s.AwaitCandidates(t)
			for _, node := range s.Directors {
				node.Director.Kill(t)
			}
			for _, node := range s.Directors {
				node.Director.Stop(t)
			}
		}},
	}
}
