//go:build rig

package rig

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// birdWithDefaults returns the guide's configuration without error wait time, so that BIRD refuses a
// director for a minute after an error.
func birdWithDefaults(t *testing.T) string {
	t.Helper()
	guide := rigtest.GuideExample(t, "bird")
	config := regexp.MustCompile(`error wait time .*`).ReplaceAllString(guide, "")
	if config == guide {
		t.Fatal("the guide does not set error wait time")
	}
	return config
}

func TestBGPRollout(t *testing.T) {
	rigtest.Long(t)
	t.Run("BIRD", func(t *testing.T) {
		s := newBGPSite(t, 2)
		rigtest.StartBIRD(t, network.Router, birdWithDefaults(t))
		s.rollsOut(t)
	})
	t.Run("IPv6 sessions", func(t *testing.T) {
		s := newBGPSite(t, 2, func(spec *v1alpha1.DirectorPoolSpec) { spec.BGP.Peers[0].Address = "fd00:11::1" })
		rigtest.StartBIRD(t, network.Router, strings.ReplaceAll(birdWithDefaults(t), "neighbor 192.168.11.", "neighbor fd00:11::"))
		s.rollsOut(t)
	})
	for _, suite := range rigtest.FRRSuites {
		t.Run("FRR of "+suite, func(t *testing.T) {
			s := newBGPSite(t, 2)
			rigtest.StartFRR(t, network.Router, suite, rigtest.GuideExample(t, "frr"))
			s.rollsOut(t)
		})
	}
}

// rollsOut replaces each director as the chart's DaemonSet does.
func (s bgpSite) rollsOut(t *testing.T) {
	s.serveHosts(t)
	s.awaitBFD(t)
	prioritizeRouter(t)
	keepsRoutes(t, func() {
		for _, node := range s.Directors {
			node.Director.Replace(t)
			node.Director.AwaitReady(t)
			time.Sleep(10 * time.Second) // The DaemonSet's minReadySeconds.
		}
	})
	s.awaitSpread(t, spreadVIP)
}

func (s bgpSite) awaitBFD(t *testing.T) {
	t.Helper()
	for _, node := range s.Directors {
		awaitPeer(t, node, "router", "Established Up")
	}
}

// prioritizeRouter lets the router's daemons handle each packet as it arrives, as on a host of their own. On a
// shared CPU they would find a director's last BFD and BGP messages together, which hides their order.
func prioritizeRouter(t *testing.T) {
	t.Helper()
	pids, err := network.Processes(network.Router)
	rigtest.Must(t, err)
	for _, pid := range pids {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		rigtest.Must(t, err)
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			rigtest.Must(t, err)
			rigtest.Must(t, unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0))
		}
	}
}

// keepsRoutes samples the router's kernel during an event, and fails the test if a VIP ever has no route.
func keepsRoutes(t *testing.T, event func()) {
	t.Helper()
	var samples, incomplete int
	var sampling sync.WaitGroup
	done := make(chan struct{})
	sampling.Go(func() {
		for {
			routes, err := network.Run(t.Context(), network.Router, "", "sh", "-c", "ip -4 route; ip -6 route")
			lacks := func(vip string) bool { return !strings.Contains("\n"+routes, "\n"+vip+" ") }
			samples++
			if err != nil || slices.ContainsFunc([]string{spreadVIP, spreadVIP6, singleVIP}, lacks) {
				incomplete++
			}
			select {
			case <-done:
				return
			case <-time.After(250 * time.Millisecond):
			}
		}
	})
	defer func() {
		close(done)
		sampling.Wait()
		t.Logf("the router lacked a route in %d of %d samples", incomplete, samples)
		if incomplete > 0 {
			t.Error("want a route to each VIP at all times")
		}
	}()
	event()
}

// Each change ends the session on purpose, which BIRD must not count as an error.
func TestBGPSessionChanges(t *testing.T) {
	rigtest.Long(t)
	s := newBGPSite(t, 1)
	node := s.Directors[0]
	rigtest.StartBIRD(t, network.Router, birdWithDefaults(t))
	s.serveHosts(t)
	prioritizeRouter(t)
	set := func(field, value string) func(*testing.T) {
		patch := fmt.Appendf(nil, `[{"op":"add","path":"/spec/%s","value":%s}]`, field, value)
		return func(t *testing.T) {
			rigtest.Must(t, s.API.Patch(t.Context(), objects.Pool(), client.RawPatch(types.JSONPatchType, patch)))
		}
	}
	setPassword := func(password string) func(*testing.T) {
		return func(t *testing.T) {
			secret := bgpSecret()
			secret.StringData["router"] = password
			rigtest.Must(t, s.API.Update(t.Context(), secret))
		}
	}
	const nowhere = `{"matchLabels":{"example.com/absent":"true"}}`
	for _, tc := range []struct {
		name         string
		change, undo func(*testing.T)
	}{
		{"peer removed", set("bgp/peers/0/nodeSelector", nowhere), set("bgp/peers/0/nodeSelector", "{}")},
		{"port", set("bgp/peers/0/port", "1179"), set("bgp/peers/0/port", "179")},
		{"password", setPassword("another"), setPassword("PASSWORD")},
		{"AS number", func(t *testing.T) {
			// BIRD would count an OPEN message with another AS number as an error.
			s.PatchPool(t, `{"spec":{"bgp":{"localASN":64999,"peers":[{"name":"router","address":"192.168.11.1","asn":64512,"port":1179}]}}}`)
		}, func(t *testing.T) {
			s.PatchPool(t, `{"spec":{"bgp":{"localASN":64513,"peers":[{"name":"router","address":"192.168.11.1","asn":64512,"passwordKey":"router","bfd":{}}]}}}`)
		}},
		{"pool left", set("nodeSelector", nowhere), set("nodeSelector", "{}")},
	} {
		t.Run(tc.name, func(t *testing.T) {
			// The Director's status may still describe the previous case's session.
			awaitOutput(t, time.Minute, network.Router, rigtest.BIRDScript(network.Router, "show bfd sessions"), " Up ", true)
			tc.change(t)
			awaitNextHops(t, spreadVIP)
			awaitOutput(t, 0, network.Router, rigtest.BIRDScript(network.Router, "show protocols all lb1"), "Error wait", false)
			tc.undo(t)
			awaitNextHops(t, spreadVIP, node)
		})
		if t.Failed() {
			return // BIRD would also delay the remaining cases.
		}
	}
}

// TestBGPRolloutWaitsForTheRouter replaces the directors of the last release. The router readmits each one
// 30 s after it has stopped.
func TestBGPRolloutWaitsForTheRouter(t *testing.T) {
	rigtest.Long(t)
	previous := rigtest.Previous(t, "director")
	s := newBGPSite(t, 0)
	for range 2 {
		node := s.AddDirectorNode(t)
		node.Director.Program = previous
		node.Director.Start(t)
	}
	rigtest.StartBIRD(t, network.Router, birdWithDefaults(t))
	s.serveHosts(t)
	s.awaitBFD(t)
	prioritizeRouter(t)
	rigtest.Sh(t, network.Router, "nft 'table inet slow { set held { type ipv4_addr; flags timeout; }; "+
		"chain input { type filter hook input priority 0; ip saddr @held tcp dport 179 tcp flags syn reject with tcp reset; }; }'")

	active, standby := s.roles(t)
	stop := rigtest.Traffic(t, network.Far, load.Options{Address: rigtest.HTTP(singleVIP), Rate: 4})
	keepsRoutes(t, func() {
		for _, node := range []*rigtest.Node{active, standby} {
			node.Director.Stop(t)
			rigtest.Sh(t, network.Router, "nft 'add element inet slow held { "+node.IP()+" timeout 30s }'")
			node.Director.Program = ""
			node.Director.Start(t)
			awaitReadyAfterSession(t, node)
			time.Sleep(10 * time.Second) // The DaemonSet's minReadySeconds.
		}
	})
	wantNoFailures(t, stop())
	s.awaitSpread(t, spreadVIP)
}

// awaitReadyAfterSession waits until a director is ready, and checks that its status has explained the delay.
func awaitReadyAfterSession(t *testing.T, node *rigtest.Node) {
	t.Helper()
	explained := false
	rigtest.Eventually(t, 3*time.Minute, func() error {
		c := meta.FindStatusCondition(node.DirectorStatus(t).Conditions, v1alpha1.ConditionRoutesAdvertised)
		explained = explained || c != nil && strings.Contains(c.Message, "the pod is not ready until it has a BGP session with router")
		return node.Director.Ready(t.Context())
	})
	if !explained {
		t.Errorf("%s became ready without reporting that it waits for its session", node)
	}
}

// The pods of the last release do not wait for their sessions. After one error, BIRD delays each later session of
// that director, however the previous one ended.
func TestBGPRollbackByTheGuide(t *testing.T) {
	rigtest.Long(t)
	previous := rigtest.Previous(t, "director")
	s := newBGPSite(t, 2)
	rigtest.StartBIRD(t, network.Router, birdWithDefaults(t))
	s.serveHosts(t)
	s.awaitBFD(t)
	first := s.Directors[0]
	resume := first.Director.Pause(t)
	awaitNextHops(t, spreadVIP, s.except(first)...)
	resume()
	awaitOutput(t, 2*time.Minute, network.Router, rigtest.BIRDScript(network.Router, "show protocols lb1"), "Established", true)
	s.awaitBFD(t)

	for _, node := range s.Directors {
		node.Director.Program = previous
	}
	keepsRoutes(t, func() {
		s.replaceByTheGuide(t, first, func() {
			awaitOutput(t, 0, network.Router, rigtest.BIRDScript(network.Router, "show protocols all lb1"), "Error wait", true)
		})
		s.replaceByTheGuide(t, s.Directors[1], func() {})
	})
}

// replaceByTheGuide runs the guide's commands for a node, and does the part of the kubelet and the DaemonSet.
// It calls stopped while the node has no pod.
func (s bgpSite) replaceByTheGuide(t *testing.T, node *rigtest.Node, stopped func()) {
	t.Helper()
	var commands sync.WaitGroup
	defer commands.Wait()
	commands.Go(func() {
		t.Run(node.Name, func(t *testing.T) {
			rigtest.FollowGuide(t, rigtest.UpgradeGuide, "replace", "PEER=router NODE="+node.Name)
		})
	})
	rigtest.Eventually(t, 2*time.Minute, func() error {
		var pod corev1.Pod
		err := s.API.Get(t.Context(), client.ObjectKeyFromObject(objects.OperatorPod("director", node.Host)), &pod)
		if err == nil && pod.DeletionTimestamp.IsZero() {
			err = errors.New("the commands have not deleted the pod")
		}
		return err
	})
	node.Director.Stop(t)
	stopped()
	time.Sleep(10 * time.Second) // While the image is pulled, the Director has the previous pod's status.
	node.Director.Start(t)
}
