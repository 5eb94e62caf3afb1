//go:build rig

package rig

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// groupVIPs has one VIP of each of four groups, in order. A VIP's group is the sum of its bytes modulo 4.
var groupVIPs = []string{"192.168.11.225", "192.168.11.226", "192.168.11.227", "192.168.11.228"}

// TestGroups spreads four groups over two directors.
func TestGroups(t *testing.T) {
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.AwaitCandidates(t)
	// The number of groups is immutable, so users recreate the pool under the running directors.
	recreated := objects.Pool()
	recreated.Spec.Election.Groups = int32(len(groupVIPs))
	rigtest.Must(t, p.API.Delete(t.Context(), objects.Pool()))
	rigtest.Must(t, p.API.Create(t.Context(), recreated))
	for group, vip := range groupVIPs {
		p.Serve(t, rigtest.Web(fmt.Sprintf("group-%d", group), vip))
	}
	p.awaitBalanced(t)
	p.runWithoutAgreement(t, "statuses and metrics show each group's director", showsGroups)
	p.runWithoutAgreement(t, "a pod is deleted", movesGroupsOfDeletedPod)
	p.runWithoutAgreement(t, "a node is cordoned and uncordoned", long(movesGroupsOfCordonedNode))
	p.runWithoutAgreement(t, "a node loses power", long(movesGroupsAfterPowerCut))
	p.runWithoutAgreement(t, "the directors are real servers of each other's VIPs", long(colocatesAcrossGroups))
}

// groupsOf returns the groups whose Lease a node holds.
func (p pool) groupsOf(t *testing.T, node *rigtest.Node) (groups []int) {
	t.Helper()
	for group := range groupVIPs {
		if p.Holder(t, group) == node {
			groups = append(groups, group)
		}
	}
	return groups
}

// awaitGroups waits until a node holds n Leases and its Director shows that.
func (p pool) awaitGroups(t *testing.T, node *rigtest.Node, n int) {
	t.Helper()
	want := fmt.Sprintf("%d/4 groups", n)
	rigtest.Eventually(t, 5*time.Minute, func() error {
		if display, held := node.DirectorStatus(t).Display, p.groupsOf(t, node); display == nil || display.Active != want || len(held) != n {
			return fmt.Errorf("%s holds %v and shows %+v, want %s", node, held, display, want)
		}
		return nil
	})
}

func (p pool) awaitBalanced(t *testing.T) {
	t.Helper()
	for _, node := range p.Directors {
		p.awaitGroups(t, node, 2)
	}
}

// underGroupLoad runs an event while the client opens 10 connections a second to each of groupVIPs.
// Groups must lose no request, except those in interrupted, which may have a short outage.
func underGroupLoad(t *testing.T, interrupted []int, event func()) {
	t.Helper()
	var stops []func() load.Summary
	for _, vip := range groupVIPs {
		stops = append(stops, rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vip), Rate: 10}))
	}
	time.Sleep(2 * time.Second)
	event()
	time.Sleep(5 * time.Second)
	for group, stop := range stops {
		if sum := stop(); !slices.Contains(interrupted, group) {
			wantNoFailures(t, sum)
		} else {
			wantRecovery(t, sum, takeoverBound)
		}
	}
}

// wantSameTerms runs an event and fails the test if a Lease of the node changes its holder or epoch.
func (p pool) wantSameTerms(t *testing.T, node *rigtest.Node, event func()) {
	t.Helper()
	terms := map[int]string{}
	for _, group := range p.groupsOf(t, node) {
		terms[group] = p.term(t, group)
	}
	event()
	for group, before := range terms {
		if after := p.term(t, group); after != before {
			t.Errorf("the Lease of group %d went from %s to %s, want no change", group, before, after)
		}
	}
}

func showsGroups(t *testing.T, p pool) {
	for group := range groupVIPs {
		holder := p.Holder(t, group)
		rigtest.Eventually(t, time.Minute, func() error {
			status := p.VirtualServer(t, fmt.Sprintf("group-%d", group)).Status
			if len(status.Addresses) != 1 || status.Addresses[0].Group != int32(group) || status.Addresses[0].Director != holder.Name ||
				status.Display == nil || status.Display.Directors != holder.Name {
				return fmt.Errorf("the status shows %+v and %+v, want group %d on %s", status.Addresses, status.Display, group, holder)
			}
			return nil
		})
		for _, node := range p.Directors {
			want := 0.0
			if node == holder {
				want = 1
			}
			node.Director.AwaitMetric(t, 0, fmt.Sprintf(`lvs_director_active{group="%d",pool="default"}`, group), want)
		}
	}
}

func movesGroupsOfDeletedPod(t *testing.T, p pool) {
	leaving, staying := p.Directors[0], p.Directors[1]
	underGroupLoad(t, nil, func() {
		p.wantSameTerms(t, staying, func() {
			leaving.Director.Replace(t)
			p.awaitGroups(t, staying, 4)
		})
		p.awaitBalanced(t)
	})
}

func movesGroupsOfCordonedNode(t *testing.T, p pool) {
	staying, leaving := p.Directors[0], p.Directors[1]
	underGroupLoad(t, nil, func() {
		leaving.Cordon(t, true)
		p.awaitGroups(t, staying, 4)
		p.awaitGroups(t, leaving, 0)
		leaving.Cordon(t, false)
		p.awaitBalanced(t)
	})
}

func movesGroupsAfterPowerCut(t *testing.T, p pool) {
	staying, leaving := p.Directors[0], p.Directors[1]
	p.wantSameTerms(t, staying, func() {
		underGroupLoad(t, p.groupsOf(t, leaving), func() {
			leaving.PowerOff(t)
			p.awaitGroups(t, staying, 4)
		})
	})
	underGroupLoad(t, nil, func() {
		leaving.PowerOn(t)
		leaving.Director.AwaitReady(t)
		p.awaitBalanced(t)
	})
}
