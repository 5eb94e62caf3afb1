//go:build rig

package rig

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// nodeState is a script that prints everything that a director changes on a node.
const nodeState = `ip -o address | awk '{print $2, $4}'; ip -br link | cut -d' ' -f1 | cut -d@ -f1; ip route; nft list tables
	ipvsadm -Sn; ipvsadm -L --timeout; ipvsadm -L --daemon; cd /proc/sys/net/ipv4; grep -H . vs/*
	for i in all default lo eth0; do grep -H . conf/$i/arp_ignore conf/$i/arp_announce conf/$i/rp_filter conf/$i/accept_local; done`

// TestThreeDirectors cuts the power of the active director twice. The last director serves alone
// until the others return. One set of connections stays open throughout.
func TestThreeDirectors(t *testing.T) {
	rigtest.Long(t)
	p := newPair(t)
	p.wantAgreement(t)
	third := p.AddNode(t, network.Director(3), map[string]string{objects.DirectorLabel: "true"})
	original := rigtest.Sh(t, third.Name, nodeState)
	p.wantNoLoss(t, func() {
		third.Director.Start(t)
		p.Directors = append(p.Directors, third)
		p.awaitSettled(t)
	})
	wantAllAlive, alive := p.holdSynced(t, webVIP), slices.Clone(p.Directors)
	var dead []*rigtest.Node
	for range 2 {
		active := p.awaitStableHolder(t)
		alive, dead = slices.DeleteFunc(alive, func(node *rigtest.Node) bool { return node == active }), append(dead, active)
		p.wantOneSuccessor(t, alive, func() {
			wantShortOutage(t, takeoverBound, func() { active.PowerOff(t); p.awaitHolderAmong(t, alive) })
		})
		wantAllAlive()
	}
	// A starting process can take the emulated CPU from the active director for a second.
	p.wantNoLossWithin(t, rigtest.SlowResponse, func() {
		for _, node := range dead {
			node.PowerOn(t)
			node.Director.AwaitReady(t)
		}
		p.awaitSettled(t)
	})
	// The rebooted directors learn an idle connection only from its next packet.
	wantAllAlive()
	p.awaitStableHolder(t)
	p.wantNoLossWithin(t, rigtest.SlowResponse, func() {
		third.Unlabel(t, objects.DirectorLabel)
		third.Director.Stop(t)
		if diff := cmp.Diff(original, rigtest.Sh(t, third.Name, nodeState)); diff != "" {
			t.Errorf("%s after leaving the pool (-original +now):\n%s", third, diff)
		}
		p.Directors = p.Directors[:2]
		p.AwaitCandidates(t)
	})
	wantAllAlive()
}

// TestSevenDirectors checks that none of many standbys takes over from a live node. test/simulation has the cases
// that need no kernel.
func TestSevenDirectors(t *testing.T) {
	rigtest.Long(t)
	// The Lease is as long as the API allows, so that an early takeover is far from its expiry.
	p := pool{rigtest.New(t)}
	p.PatchPool(t, `{"spec":{"election":{"leaseDuration":"60s","preemption":{"policy":"Never"}}}}`)
	first := p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP, func(spec *v1alpha1.VirtualServerSpec) { spec.HealthChecks = nil }))
	for len(p.Directors) < 7 {
		p.AddDirector(t).Director.AwaitReady(t)
	}
	p.awaitSettled(t)
	if holder, moves := p.Holder(t, 0), *p.Lease(t, 0).Spec.LeaseTransitions; holder != first || moves > 1 {
		t.Fatalf("%v holds the Lease after %d transitions, want it to stay with %s", holder, moves, first)
	}
	p.runWithoutAgreement(t, "all CPUs are busy", func(t *testing.T, p pool) {
		p.wantStableRoles(t, func() {
			burnCPU(t, 6*time.Second)
			p.awaitSettled(t)
		})
	})
	p.runWithoutAgreement(t, "a standby's interface is renamed", func(t *testing.T, p pool) {
		standby := p.standbys(t)[0]
		p.wantStableRoles(t, func() {
			rigtest.Sh(t, standby.Name, "ip link set eth0 down")
			rigtest.Eventually(t, time.Minute, func() error {
				if meta.IsStatusConditionTrue(standby.DirectorStatus(t).Conditions, v1alpha1.ConditionCandidate) {
					return fmt.Errorf("%s is still a candidate", standby)
				}
				return nil
			})
			rigtest.Sh(t, standby.Name, "ip link set eth0 name uplink0 && ip link set uplink0 up")
			p.awaitSettled(t)
		})
	})
}

func (p pool) standbys(t *testing.T) []*rigtest.Node {
	t.Helper()
	holder := p.Holder(t, 0)
	return slices.DeleteFunc(slices.Clone(p.Directors), func(node *rigtest.Node) bool { return node == holder })
}

// awaitSettled waits until all directors are candidates that see each other and know the open connections.
func (p pool) awaitSettled(t *testing.T) {
	t.Helper()
	p.AwaitCandidates(t)
	for _, node := range p.Directors {
		node.AwaitRealServers(t, webVIP, 2)
	}
	p.awaitSynced(t)
	p.awaitGossip(t, len(p.Directors)-1)
}

// awaitStableHolder returns the node that has held the Lease for 15 s.
func (p pool) awaitStableHolder(t *testing.T) *rigtest.Node {
	t.Helper()
	holder, since := p.Holder(t, 0), time.Now()
	rigtest.Eventually(t, 3*time.Minute, func() error {
		if now := p.Holder(t, 0); now != holder {
			holder, since = now, time.Now()
		}
		if time.Since(since) < 15*time.Second {
			return fmt.Errorf("the Lease keeps moving, and %v holds it now", holder)
		}
		return nil
	})
	return holder
}

func (p pool) awaitHolderAmong(t *testing.T, nodes []*rigtest.Node) (holder *rigtest.Node) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		holder = p.Holder(t, 0)
		if !slices.Contains(nodes, holder) {
			return fmt.Errorf("%v holds the Lease, want one of %v", holder, nodes)
		}
		return nil
	})
	return holder
}

// wantOneSuccessor runs a failure of the holder. One survivor must take over before the Lease
// expires, and no other may change its role.
func (p pool) wantOneSuccessor(t *testing.T, survivors []*rigtest.Node, failure func()) {
	t.Helper()
	transitions, moves := map[*rigtest.Node]map[string]float64{}, *p.Lease(t, 0).Spec.LeaseTransitions
	for _, node := range survivors {
		transitions[node] = node.Transitions(t)
	}
	failure()
	successor := p.awaitHolderAmong(t, survivors)
	time.Sleep(3 * time.Second) // A second successor would appear at once.
	transitions[successor]["HolderDead"]++
	for _, node := range survivors {
		if diff := cmp.Diff(transitions[node], node.Transitions(t)); diff != "" || node.Announces(t) != (node == successor) {
			t.Errorf("%s took over; %s announces = %t, and its transitions are (-want +got):\n%s", successor, node, node.Announces(t), diff)
		}
	}
	moves = *p.Lease(t, 0).Spec.LeaseTransitions - moves
	if moves != 1 {
		t.Errorf("the Lease moved %d times, want once", moves)
	}
}
