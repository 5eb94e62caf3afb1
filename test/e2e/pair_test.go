//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/agreement"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
)

const (
	// pairVIP and pairVIP6 use the wrr scheduler, and mhVIP and mhVIP6 use mh.
	pairVIP, pairVIP6 = "192.168.11.217", "fd00:11::217"
	mhVIP, mhVIP6     = "192.168.11.218", "fd00:11::218"
)

// pair covers two directors under their DaemonSet and beside kube-proxy.
func pair(t *testing.T, s *suite) {
	s.labelDirector2(t, new("true"))
	t.Cleanup(func() { s.labelDirector2(t, nil) })
	s.awaitDirector(t, director2)
	s.createPairServers(t)
	s.awaitPair(t)
	s.runScenarios(t, []scenario{
		{"routed pods on either director's node reach the VIP", answersRoutedPods, quick},
		{"kube-proxy starts in nftables mode on the active director's node", survivesKubeProxyFlush, quick},
		{"kube-proxy in ipvs mode deletes no service of the directors", coexistsWithIPVSProxy, long},
		{"handovers", handovers, long},
	})
}

// handovers tolerates no lost packet at 50 connections a second. Two cores cannot sustain that
// beside a third emulated node, so the worker is powered off meanwhile.
func handovers(t *testing.T, s *suite) {
	if err := s.lab.Kill(t.Context(), worker); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.lab.Start(context.Background(), worker); err != nil {
			t.Error(err)
		}
	})
	s.awaitStableHolder(t)
	s.runScenarios(t, []scenario{
		{"the active director's pod is deleted", withAgreement(deletesActivePod), long},
		{"the DaemonSet is updated", withAgreement(rollsOut), long},
	})
}

// createPairServers creates a VirtualServer for each combination of wrr and mh with IPv4 and IPv6.
func (s *suite) createPairServers(t *testing.T) {
	t.Helper()
	mh := func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = v1alpha1.SchedulerMaglevHashing }
	ipv6 := func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers[0].Address, spec.RealServers[1].Address = "fd00:11::135", "fd00:11::138"
	}
	servers := []*v1alpha1.VirtualServer{
		newVirtualServer("pair", pairVIP), newVirtualServer("pair-mh", mhVIP, mh),
		newVirtualServer("pair-ipv6", pairVIP6, ipv6), newVirtualServer("pair-mh-ipv6", mhVIP6, mh, ipv6),
	}
	for _, vs := range servers {
		// Eight checks a second on each director would take too much emulated CPU.
		vs.Spec.HealthChecks[0].Interval = duration(2 * time.Second)
		for _, host := range []string{cluster.RS1, cluster.RS2} {
			s.addLoopbackVIP(t, host, string(vs.Spec.Addresses[0]))
		}
		s.create(t, vs)
	}
	for _, vs := range servers {
		s.awaitReady(t, vs.Name)
	}
}

// withAgreement wraps a handover scenario. Throughout it, the Lease and the statuses must name the
// same active director, except for a moment after each transition.
func withAgreement(run func(*testing.T, *suite)) func(*testing.T, *suite) {
	return func(t *testing.T, s *suite) {
		// A standby is not a successor until it knows the open connections.
		for _, node := range []string{director1, director2} {
			s.awaitDirectorCondition(t, node, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
		}
		report := agreement.Start(context.Background(), agreement.Options{
			Reader: s.api, Pool: "default", Lease: leaseName, VirtualServer: types.NamespacedName{Namespace: "default", Name: "pair"},
			Grace: 10 * time.Second, // An emulated director that has just started writes its status late.
		})
		t.Cleanup(func() {
			// A scenario may end before any sample is past the grace period, which Err would report.
			if result := report(); result.Samples == 0 || len(result.Disagreements) > 0 {
				t.Errorf("%v: %+v", result.Err(), result.Disagreements)
			}
		})
		run(t, s)
		await(t, 2*time.Minute, func() string { return s.disagreement(t) })
	}
}

// disagreement returns "" if the VirtualServer and the Directors show the holder of the Lease as
// the only active director, and otherwise a description of what they show.
func (s *suite) disagreement(t *testing.T) string {
	t.Helper()
	var directors v1alpha1.DirectorList
	if err := s.api.List(t.Context(), &directors); err != nil {
		return err.Error()
	}
	var active []string
	for _, director := range directors.Items {
		if display := director.Status.Display; display != nil && strings.HasPrefix(display.Active, "1/") &&
			meta.IsStatusConditionTrue(director.Status.Conditions, v1alpha1.ConditionAlive) {
			active = append(active, director.Name)
		}
	}
	holder, display := s.holder(t), s.virtualServer(t, "pair").Status.Display
	if display == nil || display.Directors != holder || !slices.Equal(active, []string{holder}) {
		return fmt.Sprintf("the Lease names %q, the VirtualServer %+v and the Directors %q", holder, display, active)
	}
	return ""
}

// openConnections is the number of connections that must survive an event.
const openConnections = 20

// sourcePorts returns a generator of source ports that no recent connection has used. A standby
// could otherwise mistake a new connection for an earlier one to another real server.
func sourcePorts() func() int {
	const first, last = 2000, 11980
	// Calls at least two seconds apart get different ports for a quarter of an hour.
	next := first + int(time.Now().Unix()/2*openConnections)%(last-first)
	return func() int {
		next++
		return next
	}
}

// wantNoLoss runs an event under 50 connections a second. No new connection may lose even one
// packet, and every open connection must survive.
func (s *suite) wantNoLoss(t *testing.T, event func()) {
	t.Helper()
	s.wantNoLossWithin(t, load.Timeout, event)
}

// wantNoLossWithin is wantNoLoss with another request timeout.
func (s *suite) wantNoLossWithin(t *testing.T, timeout time.Duration, event func()) {
	t.Helper()
	open, err := load.Hold(t.Context(), load.Options{Address: pairVIP + ":80", Dial: s.lab.DialFrom(cluster.Client, sourcePorts())}, openConnections)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = open.Close() }()
	stop := s.startTraffic(t, load.Options{Address: httpAddress(pairVIP), Network: "tcp", Rate: 50, Timeout: timeout})
	pause(t, 2*time.Second)
	event()
	pause(t, 5*time.Second)
	sum := stop()
	t.Logf("%d requests, %d failed, outage %s, %v %v", sum.Requests, sum.Failed, sum.Outage, sum.PerServer, sum.Errors)
	if sum.Failed > 0 || sum.Requests == 0 {
		t.Errorf("%d of %d requests failed, %d of them reset; want none", sum.Failed, sum.Requests, sum.Reset)
	}
	if lost := open.Probe(slowResponse); len(lost) > 0 {
		t.Errorf("%d of %d open connections were lost: %v", len(lost), openConnections, lost[0])
	}
}

func deletesActivePod(t *testing.T, s *suite) {
	active := s.holder(t)
	s.wantNoLoss(t, func() { s.handOver(t, active) })
	holder := s.holder(t)
	if holder == peerOf(active) {
		return
	}
	// A starting director can starve the API server of CPU for a whole Lease duration. Expiry is the
	// only acceptable reason for the Lease to move back.
	await(t, time.Minute, func() string {
		var director v1alpha1.Director
		if err := s.api.Get(t.Context(), types.NamespacedName{Name: holder}, &director); err != nil {
			return err.Error()
		}
		if last := director.Status.LastTransition; last == nil || strings.TrimPrefix(last.Reason, "Active: ") != "Expired" {
			return fmt.Sprintf("the Lease moved to %s, whose last transition is %+v, want the reason Expired", holder, last)
		}
		return ""
	})
}

func rollsOut(t *testing.T, s *suite) {
	s.wantNoLoss(t, func() {
		ds := &appsv1.DaemonSet{Namespace: deploy.Namespace, Name: deploy.DaemonSet}
		patch := fmt.Sprintf(`{"spec":{"template":{"metadata":{"annotations":{"lvs-operator.io/restarted":%q}}}}}`, time.Now().Format(time.RFC3339))
		if err := s.api.Patch(t.Context(), ds, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
			t.Fatal(err)
		}
		await(t, 5*time.Minute, func() string {
			if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(ds), ds); err != nil {
				return err.Error()
			}
			if st := ds.Status; st.ObservedGeneration == ds.Generation && st.UpdatedNumberScheduled == 2 && st.NumberReady == 2 {
				return ""
			}
			return fmt.Sprintf("the DaemonSet is %+v", ds.Status)
		})
		s.awaitPair(t)
	})
}
