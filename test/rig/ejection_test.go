//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

// ejectionSite has no health checks, so only passive failure detection can take a server out of service.
type ejectionSite struct {
	*rigtest.Rig
	director, worker *rigtest.Node
}

func TestPassiveDetection(t *testing.T) {
	const hostVIP, hostVIP6, podVIP = "192.168.11.200", "fd00:11::200", "192.168.11.201"
	s := ejectionSite{Rig: rigtest.New(t)}
	s.director, s.worker = s.AddDirector(t), s.AddNode(t, network.Worker(1), nil)
	s.director.Agent.Start(t)
	s.worker.Agent.Start(t)
	labels := map[string]string{"app": "shop"}
	for name, node := range map[string]*rigtest.Node{"alone": s.director, "first": s.worker, "second": s.worker} {
		node.AddPod(t, name, labels)
	}
	rigtest.Sh(t, s.director.Name, "ip route add 10.244.31.0/24 via "+s.worker.IP())
	unchecked := func(spec *v1alpha1.VirtualServerSpec) { spec.HealthChecks = nil }
	s.Serve(t, rigtest.Web("hosts6", hostVIP6, unchecked),
		rigtest.Web("hosts", hostVIP, unchecked, func(spec *v1alpha1.VirtualServerSpec) {
			spec.Quorum = &v1alpha1.Quorum{MinimumWeight: intstr.FromInt32(3)}
		}),
		rigtest.Web("pods", podVIP, unchecked, func(spec *v1alpha1.VirtualServerSpec) {
			spec.RealServers, spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: labels}
		}))

	for _, failure := range []serverFailure{
		{"a host refuses", "hosts", network.RS1, refuse, s.director.Director, "lvs_director", rigtest.RS1IP},
		{"an IPv6 host is silent", "hosts6", network.RS2, "drop", s.director.Director, "lvs_director", rigtest.RS2IPv6},
		{"the only pod of a node refuses", "pods", "alone", refuse, s.director.Director, "lvs_director", "(alone)"},
		{"one of a node's pods is silent", "pods", "first", "drop", s.worker.Agent, "lvs_realserver", "(first)"},
	} {
		t.Run(failure.name, func(t *testing.T) { s.ejectsAndRestores(t, failure) })
	}
	t.Run("nft lists the rules", func(t *testing.T) {
		awaitOutput(t, 0, s.director.Name, "nft --json list ruleset >/dev/null && nft list ruleset", "add @handshake-waiting4", true)
	})
	t.Run("it can be disabled", func(t *testing.T) {
		failHandshakes(t, network.RS1, refuse)
		rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(hostVIP), Rate: 10})
		s.director.AwaitRealServers(t, hostVIP, 1)
		s.PatchPool(t, `{"spec":{"passiveDetection":"Disabled"}}`)
		s.director.AwaitRealServers(t, hostVIP, 2)
		awaitOutput(t, time.Minute, s.director.Name, "nft list chain inet lvs-operator handshakes", "goto", false)
		s.Patch(t, s.VirtualServer(t, "hosts"), `{"spec":{"passiveDetection":"Enabled"}}`)
		s.director.AwaitRealServers(t, hostVIP, 1)
	})
}

// TestNewPolicyDoesNotEjectAPodForEver lets a firewall in each pod play a NetworkPolicy. Like a real one, it admits
// the pod's own node, so the director's probes reach only its own pod.
func TestNewPolicyDoesNotEjectAPodForEver(t *testing.T) {
	rigtest.Long(t)
	const vip, ejections = "192.168.11.201", "lvs_director_ejections_total"
	s := ejectionSite{Rig: rigtest.New(t)}
	s.director, s.worker = s.AddDirector(t), s.AddNode(t, network.Worker(1), nil)
	labels := map[string]string{"app": "shop"}
	nodes := map[string]*rigtest.Node{"local": s.director, "remote": s.worker}
	for name, node := range nodes {
		node.Agent.Start(t)
		node.AddPod(t, name, labels)
	}
	rigtest.Sh(t, s.director.Name, "ip route add 10.244.31.0/24 via "+s.worker.IP())
	s.Serve(t, rigtest.Web("pods", vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers, spec.HealthChecks, spec.PodSelector = nil, nil, &metav1.LabelSelector{MatchLabels: labels}
	}))
	s.director.AwaitRealServers(t, vip, 2)
	send := func(rate int, length time.Duration) load.Summary {
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vip), Rate: rate})
		time.Sleep(length)
		return stop()
	}
	wantNoFailures(t, send(2, 10*time.Second))

	t.Log("a policy refuses the far client, which keeps trying")
	for name := range nodes {
		rigtest.Sh(t, name, "nft 'table ip refusal { chain in { type filter hook input priority 0; "+
			"ip saddr { 192.168.12.0/24, "+s.director.IP()+" } tcp flags syn drop; }; }'")
	}
	stopRefused := rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(vip), Rate: 1})
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vip), Rate: 2})
	s.awaitEjectionEvent(t, "pods", "(remote)")
	time.Sleep(2 * time.Minute)
	wantNoFailures(t, stop())
	before := s.director.Director.Metrics(t)[ejections]
	if sum := send(2, time.Minute); sum.Failed > 0 || sum.PerServer["remote"] < sum.Requests/4 {
		t.Fatalf("two minutes after its ejection, the healthy pod lacks its share: %v, and %d requests failed", sum.PerServer, sum.Failed)
	}
	if more := s.director.Director.Metrics(t)[ejections] - before; more > 0 {
		t.Errorf("the healthy pod was ejected %v more times", more)
	}
	stopRefused()

	t.Log("the policy is deleted, and later the pod hangs but stays Ready")
	for name := range nodes {
		rigtest.Sh(t, name, "nft delete table ip refusal")
	}
	wantNoFailures(t, send(2, 15*time.Second))
	failHandshakes(t, "remote", "drop")
	sum := send(5, 5*time.Minute)
	if repeated := s.director.Director.Metrics(t)[ejections] - before; repeated < 2 || sum.Failed > sum.Requests/50 {
		t.Errorf("the dead pod was ejected %v times and failed %d of %d requests, want at least twice and at most 2%%", repeated, sum.Failed, sum.Requests)
	}
}

const refuse = "reject with tcp reset"

// failHandshakes applies an nftables verdict to a host's new connections until heal is called or the test ends.
func failHandshakes(t *testing.T, host, verdict string) (heal func()) {
	t.Helper()
	rigtest.Sh(t, host, "nft 'table inet fail { chain in { type filter hook input priority 0; tcp flags syn "+verdict+"; }; }'")
	heal = sync.OnceFunc(func() { rigtest.Sh(t, host, "nft delete table inet fail") })
	t.Cleanup(heal)
	return heal
}

type serverFailure struct {
	name, virtualServer, host, verdict string
	// by must eject the server. prefix starts the names of its metrics, and its event contains label.
	by            *rigtest.Daemon
	prefix, label string
}

func (s ejectionSite) ejectsAndRestores(t *testing.T, f serverFailure) {
	address := rigtest.HTTP(string(s.VirtualServer(t, f.virtualServer).Spec.Addresses[0]))
	open := s.Hold(t, address, 6)
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: address, Rate: 20})
	heal := failHandshakes(t, f.host, f.verdict)
	s.awaitEjectionEvent(t, f.virtualServer, f.label)
	stop()
	if metrics := f.by.Metrics(t); metrics[f.prefix+"_ejected_servers"] != 1 || metrics[f.prefix+"_ejections_total"] == 0 {
		t.Errorf("the metrics do not show one ejected server: %v", metrics)
	}
	// Hold uses fresh source ports, and fails the test unless each connection is answered. A port that
	// the traffic has used may still have an IPVS entry for the ejected server.
	rigtest.Must(t, s.Hold(t, address, 12).Close())
	if lost := open.Probe(rigtest.SlowResponse); len(lost) > 0 {
		t.Errorf("open connections were lost: %v", lost)
	}
	s.AwaitCondition(t, f.virtualServer, v1alpha1.ConditionReady, v1alpha1.ReasonReady)

	heal()
	rigtest.Eventually(t, time.Minute, func() error {
		if sum := rigtest.Requests(t, address, 6); sum.PerServer[f.host] == 0 {
			return fmt.Errorf("%s gets no connections: %v", f.host, sum.PerServer)
		}
		return nil
	})
}

func (s ejectionSite) awaitEjectionEvent(t *testing.T, name, label string) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		var events corev1.EventList
		err := s.API.List(t.Context(), &events, client.MatchingFields{
			"involvedObject.uid": string(s.VirtualServer(t, name).UID), "reason": conditions.EventRealServerEjected,
		})
		if err == nil && !slices.ContainsFunc(events.Items, func(e corev1.Event) bool { return strings.Contains(e.Message, label) }) {
			err = fmt.Errorf("none of %d events says that %s was ejected", len(events.Items), label)
		}
		return err
	})
}
