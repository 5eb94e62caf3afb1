//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// homeSite has two directors and a worker with one pod each. Besides the VIPs' unique local prefix, their network has
// a provider's prefix, whose addresses have a lifetime. As with RFC 7217, a node's interface ID differs in each prefix.
type homeSite struct {
	pool
	nodes []*rigtest.Node
}

const homeDrain = 2 * time.Second

// stableAddress is higher than almost any privacy address.
func stableAddress(prefix, node int) string {
	return fmt.Sprintf("%s:ffff:ffff:%d:%d/64", []string{"fd00:11:0:0", "2001:db8:1:0", "2001:db8:2:0"}[prefix], prefix, node+1)
}

// newHomeSite calls prepare for each node before its programs start.
func newHomeSite(t *testing.T, prepare func(*rigtest.Node)) homeSite {
	t.Helper()
	s := homeSite{pool: pool{rigtest.New(t, quickSync)}}
	for i, host := range []network.Host{network.Director(1), network.Director(2), network.Worker(1)} {
		host.Addresses = []string{host.Addresses[0], stableAddress(0, i), stableAddress(1, i)}
		labels := map[string]string{objects.DirectorLabel: "true"}
		if i == 2 {
			labels = nil
		}
		node := s.AddNode(t, host, labels)
		node.AddDualStackPod(t, fmt.Sprintf("web-%d", i), appLabels)
		ipOn(t, node.Name, "address change "+stableAddress(1, i)+" dev eth0 valid_lft 7200 preferred_lft 3600")
		prepare(node)
		node.Agent.Start(t)
		s.nodes = append(s.nodes, node)
	}
	s.Directors = s.nodes[:2]
	for _, node := range s.Directors {
		node.Director.Start(t)
	}
	drain := func(spec *spec) { spec.Drain = &v1alpha1.Drain{Timeout: new(seconds(int(homeDrain.Seconds())))} }
	s.Create(t, rigtest.Web("web", webVIP, selectApp, drain))
	s.Create(t, rigtest.Web("six", webVIP6, selectApp, drain))
	s.AwaitCandidates(t)
	s.awaitSynced(t)
	return s
}

// directorAddresses returns the addresses that the directors report as their own.
func (s homeSite) directorAddresses(t *testing.T) (all string) {
	t.Helper()
	for _, node := range s.Directors {
		status := node.DirectorStatus(t)
		all += fmt.Sprintln(status.Address, status.IPv6Address, status.SyncAddress)
	}
	return all
}

// survives holds connections to all pods in both families, and checks them after each event and the drain.
func (s homeSite) survives(t *testing.T, name string, events ...func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		awaitPods(t, webVIP, len(s.nodes))
		awaitPods(t, webVIP6, len(s.nodes))
		before, wantAllAlive := s.directorAddresses(t), s.holdSynced(t, webVIP, webVIP6)
		for _, event := range events {
			event(t)
			time.Sleep(homeDrain + 6*time.Second)
			wantAllAlive()
			if now := s.directorAddresses(t); now != before {
				t.Errorf("the directors' addresses changed from\n%sto\n%s", before, now)
			}
			if t.Failed() {
				return
			}
		}
	})
}

// onAll returns an event that runs a script on each node.
func (s homeSite) onAll(script func(node int) string) func(*testing.T) {
	return func(t *testing.T) {
		for i, node := range s.nodes {
			rigtest.Sh(t, node.Name, script(i))
		}
	}
}

// replace returns an event that replaces the pods of some nodes with those of the current version.
func (s homeSite) replace(nodes ...*rigtest.Node) func(*testing.T) {
	return func(t *testing.T) {
		for _, node := range nodes {
			node.Director.Program, node.Agent.Program = "", ""
			node.Agent.Replace(t)
			if slices.Contains(s.Directors, node) {
				node.Director.Replace(t)
				s.AwaitCandidates(t)
				s.awaitSynced(t)
			}
		}
	}
}

func TestUnrelatedAddressesEndNoConnection(t *testing.T) {
	rigtest.Long(t)
	s := newHomeSite(t, func(*rigtest.Node) {})
	const floating = "192.168.11.5/24 dev eth0"
	director, worker := s.nodes[0].Name, s.nodes[2].Name
	s.survives(t, "keepalived's address comes and moves",
		func(t *testing.T) { ipOn(t, worker, "address add "+floating) },
		func(t *testing.T) {
			ipOn(t, worker, "address del "+floating)
			ipOn(t, director, "address add "+floating)
		},
		func(t *testing.T) { ipOn(t, director, "address del "+floating) })

	// The kernel deletes a privacy address when its parent loses the flag mngtmpaddr, and creates one when it gains it.
	rotate := func(t *testing.T) {
		for i, node := range s.nodes {
			rigtest.Must(t, network.Sysctl(node.Name, "net.ipv6.conf.eth0.use_tempaddr=2"))
			for prefix := range 2 {
				change := "address change " + stableAddress(prefix, i) + " dev eth0 valid_lft 7200 preferred_lft 3600"
				ipOn(t, node.Name, change, change+" mngtmpaddr")
			}
			if listed := rigtest.Sh(t, node.Name, "ip -6 address show dev eth0"); strings.Count(listed, "temporary") != 2 {
				t.Fatalf("want two privacy addresses on %s:\n%s", node, listed)
			}
		}
	}
	s.survives(t, "privacy addresses rotate", rotate, rotate)

	s.survives(t, "the provider's prefix changes",
		s.onAll(func(node int) string { return "ip address add " + stableAddress(2, node) + " dev eth0" }),
		s.onAll(func(node int) string { return "ip address del " + stableAddress(1, node) + " dev eth0" }))

	s.survives(t, "lower permanent addresses come, and all processes restart",
		s.onAll(addLowerAddresses), s.replace(s.nodes[2], s.nodes[0], s.nodes[1]))
}

// addLowerAddresses returns a script that adds addresses which a process would prefer without a record of the previous choice.
func addLowerAddresses(node int) string {
	return fmt.Sprintf("ip address add fd00:11::a%d/64 dev eth0 && ip address add 2001:db8:2::a%[1]d/64 dev eth0", node)
}

// The current programs must read the choice that those of the last release have recorded.
func TestUpgradeKeepsTheChosenAddresses(t *testing.T) {
	rigtest.Long(t)
	director, agent := rigtest.Previous(t, "director"), rigtest.Previous(t, "realserver")
	s := newHomeSite(t, func(node *rigtest.Node) { node.Director.Program, node.Agent.Program = director, agent })
	s.survives(t, "one node after the other", s.onAll(addLowerAddresses), s.replace(s.nodes[2], s.nodes[0]), s.replace(s.nodes[1]))
}
