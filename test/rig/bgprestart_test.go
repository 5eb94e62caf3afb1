//go:build rig

package rig

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// controlRouter is a second peer, which has no graceful restart. It shows when the director is down.
const controlRouter = "control"

// restartSite has a lone director, whose restart time outlasts the test. A route therefore disappears only if
// the director withdraws it or the hold timer expires.
type restartSite struct {
	bgpSite
	node *rigtest.Node
	// watched matches the VIPs whose routes must never leave the router's kernel.
	watched string
}

const ipv4VIPs, ipv6VIPs = `203\.0\.113\.\S+`, `2001:db8:113:\S+`

func TestBGPGracefulRestart(t *testing.T) {
	rigtest.Long(t)
	withoutBFD := func(config string) string { return regexp.MustCompile(`.*\bbfd\b.*`).ReplaceAllString(config, "") }
	bird := withoutBFD(birdWithDefaults(t))
	t.Run("BIRD", func(t *testing.T) {
		s := newRestartSite(t, "192.168.11.1", bird)
		rigtest.StartBIRD(t, network.Router, bird)
		s.run(t)
	})
	t.Run("IPv6 session", func(t *testing.T) {
		s := newRestartSite(t, "fd00:11::1", bird)
		rigtest.StartBIRD(t, network.Router, strings.ReplaceAll(bird, "neighbor 192.168.11.", "neighbor fd00:11::"))
		s.serveHosts(t)
		s.keepsForwarding(t, s.node.Director.Stop)
	})
	for _, suite := range rigtest.FRRSuites {
		t.Run("FRR of "+suite, func(t *testing.T) {
			s := newRestartSite(t, "192.168.11.1", bird)
			if suite == "bookworm" {
				// FRR 8.4 deletes and adds an IPv6 route for each change of its metric. The traffic covers that family.
				s.watched = ipv4VIPs
			}
			rigtest.StartFRR(t, network.Router, suite, withoutBFD(rigtest.GuideExample(t, "frr")))
			s.run(t)
		})
	}
}

func newRestartSite(t *testing.T, router v1alpha1.IPAddress, bird string) restartSite {
	t.Helper()
	host := network.Plain(controlRouter, 41)
	s := newBGPSite(t, 1, func(spec *v1alpha1.DirectorPoolSpec) {
		peer := spec.BGP.Peers[0]
		peer.BFD = nil
		control := peer
		control.Name, control.Address = controlRouter, v1alpha1.IPAddress(host.IP())
		peer.Address, peer.GracefulRestart = router, &v1alpha1.BGPGracefulRestart{RestartTime: seconds(3600)}
		spec.BGP.Peers = []v1alpha1.BGPPeer{peer, control}
	})
	rigtest.Must(t, network.Add(t.Context(), host))
	rigtest.StartBIRD(t, controlRouter, strings.Replace(bird, "router id 192.168.11.1", "router id "+host.IP(), 1))
	return restartSite{s, s.Directors[0], ipv4VIPs + "|" + ipv6VIPs}
}

func (s restartSite) run(t *testing.T) {
	s.serveHosts(t)
	director := s.node.Director
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"replaced", func(t *testing.T) { s.keepsForwarding(t, director.Stop) }},
		{"killed", func(t *testing.T) { s.keepsForwarding(t, director.Kill) }},
		{"killed without the API server", func(t *testing.T) {
			s.node.Cut(t, network.API)
			s.keepsForwarding(t, director.Kill)
		}},
		{"turned off and on", s.switchesSetting},
		{"a VIP is deleted meanwhile", func(t *testing.T) {
			director.Kill(t)
			rigtest.Must(t, s.API.Delete(t.Context(), s.VirtualServer(t, "single")))
			director.Start(t)
			awaitNextHops(t, singleVIP)
		}},
		{"dropped by the DaemonSet", s.leavesDaemonSet},
		{"power cut", func(t *testing.T) {
			director.Start(t)
			s.awaitRoutes(t, s.node)
			s.node.PowerOff(t)
			s.awaitRoutes(t)
		}},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (s restartSite) awaitRoutes(t *testing.T, nextHops ...*rigtest.Node) {
	t.Helper()
	awaitNextHops(t, spreadVIP, nextHops...)
	awaitNextHops(t, spreadVIP6, nextHops...)
}

func awaitControlRoute(t *testing.T, present bool) {
	t.Helper()
	awaitOutput(t, time.Minute, controlRouter, "ip route", spreadVIP, present)
}

// recordRemovals records the VIPs whose routes leave the router's kernel, however briefly.
func (s restartSite) recordRemovals(t *testing.T) (stop func() []string) {
	t.Helper()
	file := filepath.Join(network.StateDir(network.Router), "routes")
	monitor := rigtest.Start(t, network.Router, "sh", "-c", "exec ip monitor route >"+file)
	// A route of the test's own shows that the monitor has subscribed.
	awaitOutput(t, time.Minute, network.Router, "ip route add blackhole 192.0.2.99; ip route del 192.0.2.99; cat "+file+" || true", "192.0.2.99", true)
	return func() []string {
		rigtest.Terminate(t, monitor, syscall.SIGKILL)
		events, err := os.ReadFile(file)
		rigtest.Must(t, err)
		rigtest.Must(t, os.Remove(file))
		return regexp.MustCompile("Deleted ("+s.watched+")").FindAllString(string(events), -1)
	}
}

// restart ends the director's process, and starts the next one while a client behind the router sends requests.
func (s restartSite) restart(t *testing.T, end func(*testing.T), addresses ...string) (removed []string, sums []load.Summary) {
	t.Helper()
	awaitControlRoute(t, true)
	time.Sleep(checkpointDelay)
	stopRecording := s.recordRemovals(t)
	var stops []func() load.Summary
	for _, address := range addresses {
		stops = append(stops, rigtest.Traffic(t, network.Far, load.Options{Address: address, Rate: 5}))
	}
	end(t)
	awaitControlRoute(t, false)
	time.Sleep(10 * time.Second) // This exceeds the hold time.
	s.node.Director.Start(t)
	awaitControlRoute(t, true)
	time.Sleep(6 * time.Second) // End-of-RIB follows within the deferral time.
	for _, stop := range stops {
		sums = append(sums, stop())
	}
	return stopRecording(), sums
}

func (s restartSite) keepsForwarding(t *testing.T, end func(*testing.T)) {
	t.Helper()
	removed, sums := s.restart(t, end, spreadAddress, rigtest.HTTP(spreadVIP6), rigtest.HTTP(singleVIP))
	if len(removed) > 0 {
		t.Errorf("the router's kernel reported %q, want it to keep all routes", removed)
	}
	for _, sum := range sums {
		wantNoFailures(t, sum)
	}
	// The routes could still be those of the previous process, unless both sessions have returned.
	awaitOutput(t, 0, s.node.Name, "ss -Htn state established dport 179 | wc -l", "2", true)
}

// switchesSetting also shows that the same restart interrupts the traffic without the setting.
func (s restartSite) switchesSetting(t *testing.T) {
	patch := func(operation string) {
		stop := s.recordRemovals(t)
		text := `[{"path":"/spec/bgp/peers/0/gracefulRestart",` + operation + `}]`
		rigtest.Must(t, s.API.Patch(t.Context(), objects.Pool(), client.RawPatch(types.JSONPatchType, []byte(text))))
		awaitOutput(t, time.Minute, network.Router, "cat "+filepath.Join(network.StateDir(network.Router), "routes"), "Deleted "+spreadVIP, true)
		stop()
		s.awaitRoutes(t, s.node)
	}
	patch(`"op":"remove"`)
	if removed, sums := s.restart(t, s.node.Director.Stop, spreadAddress); len(removed) == 0 || sums[0].Failed == 0 {
		t.Errorf("without the setting, the router reported %q and %d requests failed; want an outage", removed, sums[0].Failed)
	}
	s.awaitRoutes(t, s.node)
	patch(`"op":"add","value":{"restartTime":"1h"}`)
	if removed, _ := s.restart(t, s.node.Director.Stop); len(removed) > 0 {
		t.Errorf("the router's kernel reported %q, want it to keep all routes", removed)
	}
}

// leavesDaemonSet stops a director that is still in its pool, but that cleans up because no pod will follow.
func (s restartSite) leavesDaemonSet(t *testing.T) {
	elsewhere := map[string]string{"example.com/absent": "true"}
	set := &appsv1.DaemonSet{Namespace: objects.Namespace, Name: "lvs-operator-director"}
	set.Spec.Selector = &metav1.LabelSelector{MatchLabels: elsewhere}
	set.Spec.Template.Labels = elsewhere
	set.Spec.Template.Spec = corev1.PodSpec{NodeSelector: elsewhere, Containers: []corev1.Container{{Name: "director", Image: "none"}}}
	s.Create(t, set)
	s.Patch(t, objects.OperatorPod("director", s.node.Host),
		`{"metadata":{"ownerReferences":[{"apiVersion":"apps/v1","kind":"DaemonSet","name":"`+set.Name+`","uid":"`+string(set.UID)+`","controller":true}]}}`)
	// An idle guest in virtual time would skip the second that the director waits for the API server.
	busy := rigtest.Start(t, s.node.Name, "sh", "-c", "renice -n 19 -p $$; while :; do :; done")
	s.node.Director.Stop(t)
	rigtest.Terminate(t, busy, syscall.SIGKILL)
	awaitOutput(t, 0, s.node.Name, "ip address; ip route show table all", spreadVIP, false)
	s.awaitRoutes(t)
}
