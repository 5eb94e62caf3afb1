//go:build rig

package rig

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// These VIPs are on no network, so the client behind the router reaches them only by BGP.
const (
	spreadVIP, spreadVIP6 = "203.0.113.10", "2001:db8:113::10"
	singleVIP             = "203.0.113.11"

	heldConnections, connectionRate = 60, 20
	// firstEphemeralPort separates held connections from those of the load.
	firstEphemeralPort = 12000
)

// bgpSite is a pool with the settings of the BGP guide.
type bgpSite struct {
	pool
	// routers are those beside directors.
	routers []string
}

func newBGPSite(t *testing.T, directors int, changes ...func(*v1alpha1.DirectorPoolSpec)) bgpSite {
	t.Helper()
	s := bgpSite{routers: []string{network.Router}, pool: pool{rigtest.New(t, slices.Insert(changes, 0, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{
			Name:        "services",
			Services:    v1alpha1.ServicesAutomatic,
			Addresses:   []v1alpha1.AddressRange{"203.0.113.0/27", "2001:db8:113::/120"},
			RealServers: spec.Allow[0].RealServers,
		}}
		spec.BGP = rigtest.GuideBGP(t)
		spec.Election.Preemption.Delay = new(seconds(5))
	})...)}}
	s.Create(t, bgpSecret())
	for range directors {
		s.AddDirector(t)
	}
	return s
}

func bgpSecret() *corev1.Secret {
	return &corev1.Secret{Namespace: objects.Namespace, Name: v1alpha1.BGPSecret, StringData: map[string]string{"router": "PASSWORD\n"}}
}

func withMaglev(spec *v1alpha1.VirtualServerSpec) {
	spec.Scheduler, spec.SchedulerFlags = v1alpha1.SchedulerMaglevHashing, []v1alpha1.SchedulerFlag{v1alpha1.SchedulerFlagPort}
}

func (s bgpSite) serveHosts(t *testing.T) {
	t.Helper()
	servers := []*v1alpha1.VirtualServer{rigtest.Web("spread", spreadVIP, withMaglev), rigtest.Web("spread-ipv6", spreadVIP6, withMaglev), rigtest.Web("single", singleVIP)}
	for _, vs := range servers {
		vs.Spec.HealthChecks[0].Interval = seconds(5)
	}
	s.Serve(t, servers...)
	s.awaitSpread(t, spreadVIP)
	s.awaitSpread(t, spreadVIP6)
}

// awaitSpread waits until all directors are warm and share a VIP. Cold directors also share it, but
// only until the first one is warm.
func (s bgpSite) awaitSpread(t *testing.T, vip string) {
	t.Helper()
	s.AwaitCandidates(t)
	rigtest.Eventually(t, time.Minute, func() error {
		for _, node := range s.Directors {
			synced := meta.FindStatusCondition(node.DirectorStatus(t).Conditions, v1alpha1.ConditionConnectionsSynced)
			if synced != nil && (synced.Reason == v1alpha1.ReasonCold || synced.Reason == v1alpha1.ReasonStarting) {
				return fmt.Errorf("%s is cold", node)
			}
		}
		return nil
	})
	awaitNextHops(t, vip, s.Directors...)
}

func (s bgpSite) except(node *rigtest.Node) []*rigtest.Node {
	return slices.DeleteFunc(slices.Clone(s.Directors), func(other *rigtest.Node) bool { return other == node })
}

// awaitNextHops waits until the router's kernel sends a VIP to exactly these nodes.
func awaitNextHops(t *testing.T, vip string, nodes ...*rigtest.Node) {
	t.Helper()
	family, prefix := "-4", "192.168.11."
	if strings.Contains(vip, ":") {
		family, prefix = "-6", "fd00:11::"
	}
	rigtest.Eventually(t, time.Minute, func() error {
		route, err := network.Run(t.Context(), network.Router, "", "ip", family, "route", "show", vip)
		missing := slices.ContainsFunc(nodes, func(n *rigtest.Node) bool { return !strings.Contains(route, "via "+prefix+hostPart(n)+" ") })
		if err == nil && (missing || strings.Count(route, "via ") != len(nodes)) {
			err = fmt.Errorf("the router's route to %s is %q, want the next hops %v", vip, route, nodes)
		}
		return err
	})
}

// awaitPeer waits until the status of a node's peer, as "STATE BFD LASTERROR", matches a pattern.
func awaitPeer(t *testing.T, node *rigtest.Node, name, pattern string) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		peers := node.DirectorStatus(t).BGPPeers
		if !slices.ContainsFunc(peers, func(p v1alpha1.BGPPeerStatus) bool {
			return p.Name == name && regexp.MustCompile(pattern).MatchString(p.State+" "+p.BFD+" "+p.LastError)
		}) {
			return fmt.Errorf("%s has the peers %+v, want %s to match %q", node, peers, name, pattern)
		}
		return nil
	})
}

var flowPattern = regexp.MustCompile(`(\d+) \. (192\.168\.1[13]\.\d+)`)

// recordFlows records where the router sends the packets for an IPv4 VIP. The returned function
// yields the directors that each client port has used.
func (s bgpSite) recordFlows(t *testing.T, vip string) (read func() map[int][]string) {
	t.Helper()
	onRouters := func(script string) string {
		var outputs []string
		for _, router := range s.routers {
			outputs = append(outputs, rigtest.Sh(t, router, script))
		}
		return strings.Join(outputs, "\n")
	}
	onRouters("nft 'table ip flows { set seen { type inet_service . ipv4_addr; flags dynamic; }; " +
		"chain out { type filter hook postrouting priority 0; ip daddr " + vip + " add @seen { tcp sport . rt ip nexthop }; }; }'")
	t.Cleanup(func() { onRouters("nft delete table ip flows") })
	return func() map[int][]string {
		flows := map[int][]string{}
		for _, match := range flowPattern.FindAllStringSubmatch(onRouters("nft -n list set ip flows seen"), -1) {
			port, _ := strconv.Atoi(match[1])
			flows[port] = append(flows[port], match[2])
		}
		return flows
	}
}

// keepsConnections runs an event under load, and returns the summary of that load. It fails the test
// unless all held connections survive, and some of them have changed their director.
func (s bgpSite) keepsConnections(t *testing.T, address string, event func()) load.Summary {
	t.Helper()
	vip, _, _ := strings.Cut(address, ":")
	flows, held := s.recordFlows(t, vip), s.HoldFrom(t, network.Far, address, heldConnections)
	ctx, stopProbing := context.WithCancel(t.Context())
	defer stopProbing()
	failures := held.StartProbing(ctx, 4*time.Second, rigtest.SlowResponse)
	stop := rigtest.Traffic(t, network.Far, load.Options{Address: address, Rate: connectionRate})
	event()
	time.Sleep(2 * time.Second)
	sum := stop()
	stopProbing()
	lost, moved := failures(), 0
	for port, directors := range flows() {
		if port < firstEphemeralPort && len(directors) > 1 {
			moved++
		}
	}
	t.Logf("%d of %d connections survived, and %d changed their director; requests failed for %s", heldConnections-len(lost), heldConnections, moved, sum.Failing)
	if len(lost) > 0 || moved < heldConnections/10 {
		t.Errorf("want all connections to survive, and a tenth or more to change their director: %v", lost[:min(len(lost), 3)])
	}
	return sum
}
