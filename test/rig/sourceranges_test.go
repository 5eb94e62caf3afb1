//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// admitOnlyLAN gives both VirtualServers so many source ranges that the nodes look them up in sets.
func (s homeSite) admitOnlyLAN(t *testing.T) {
	t.Helper()
	for name, ranges := range map[string][2]string{"web": {"192.168.11.0/24", "198.18.%d.0/25"}, "six": {"fd00:11::/64", "2001:db8:9:%d::/65"}} {
		list := fmt.Sprintf("%q", ranges[0])
		for i := range 254 {
			list += fmt.Sprintf(",%q", fmt.Sprintf(ranges[1], i+1))
		}
		s.Patch(t, s.VirtualServer(t, name), `{"spec":{"sourceRanges":[`+list+`]}}`)
	}
	for _, node := range s.nodes {
		awaitRules(t, node, `"refused clients`, true)
	}
	time.Sleep(5 * time.Second) // For the second VirtualServer, and the checkpoints.
}

func awaitRules(t *testing.T, node *rigtest.Node, comment string, want bool) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		rules := rigtest.Sh(t, node.Name, `nft list ruleset | sed '/chain sample-refusal/,/^$/d'`)
		if strings.Contains(rules, comment) != want {
			return fmt.Errorf("%s has a rule %s: %t", node, comment, !want)
		}
		return nil
	})
}

// wantOnlyLANServed runs an event under traffic from both sides of the router.
func wantOnlyLANServed(t *testing.T, event func()) {
	t.Helper()
	var admitted, refused []func() load.Summary
	for _, vip := range []string{webVIP, webVIP6} {
		options := load.Options{Address: rigtest.HTTP(vip), Rate: 10}
		admitted, refused = append(admitted, rigtest.Traffic(t, network.Client, options)), append(refused, rigtest.Traffic(t, network.Far, options))
	}
	event()
	time.Sleep(5 * time.Second)
	for i := range admitted {
		wantNoFailures(t, admitted[i]())
		if sum := refused[i](); sum.Failed != sum.Requests {
			t.Errorf("%d requests of a refused client were answered", sum.Requests-sum.Failed)
		}
	}
}

func TestSourceRangesThroughUpgradeAndRollback(t *testing.T) {
	rigtest.Long(t)
	director, agent := rigtest.Previous(t, "director"), rigtest.Previous(t, "realserver")
	s := newHomeSite(t, func(node *rigtest.Node) { node.Director.Program, node.Agent.Program = director, agent })
	for _, vip := range []string{webVIP, webVIP6} {
		awaitPods(t, vip, len(s.nodes))
		rigtest.Get(t, network.Far, "http://"+rigtest.HTTP(vip))
	}
	s.admitOnlyLAN(t)
	// The directors start from their checkpoints, and the agents once the API server is back.
	switchTo := func(director, agent string, hasLookups bool) {
		startAPI := s.StopAPI(t)
		for _, node := range s.Directors {
			node.Director.Program = director
			node.Director.Crash(t)
			time.Sleep(10 * time.Second)
			awaitOutput(t, time.Minute, node.Name, "nft list table inet lvs-operator | grep -A1 'chain refuse-'", "all admitted clients", hasLookups)
		}
		startAPI()
		for _, node := range s.nodes {
			node.Agent.Program = agent
			node.Agent.Replace(t)
			awaitRules(t, node, "all admitted clients", hasLookups)
		}
	}
	wantOnlyLANServed(t, func() { switchTo("", "", true) })
	wantOnlyLANServed(t, func() { switchTo(director, agent, false) })

	t.Log("the last release can remove the ranges")
	for _, name := range []string{"web", "six"} {
		s.Patch(t, s.VirtualServer(t, name), `{"spec":{"sourceRanges":null}}`)
	}
	for _, node := range s.nodes {
		awaitRules(t, node, "refused clients", false)
	}
}
