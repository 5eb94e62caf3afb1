package director

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

// fakeElection is director lb-1 of pool "one", and its value is its epoch in group 0. lb-2 holds
// group 1 and lb-3 group 2, both in epoch 5. All terms began at noon.
type fakeElection int64

func (fakeElection) PoolName() string { return "one" }

func (s fakeElection) Term(group int32) (int64, time.Time) {
	if group != 0 {
		return 0, time.Time{}
	}
	return int64(s), noon
}

func (s fakeElection) Holders() []LeaseHolder {
	return []LeaseHolder{{"lb-1", int64(s), noon}, {"lb-2", 5, noon}, {"lb-3", 5, noon}}
}

func (fakeElection) DeadSince(string) time.Time { return time.Time{} }

// electionWithDeath is a fakeElection in which lb-2 died at noon. If holds is set, lb-2 still holds
// its Lease.
type electionWithDeath struct {
	fakeElection
	holds bool
}

func (b electionWithDeath) Holders() []LeaseHolder {
	if b.holds {
		return b.fakeElection.Holders()
	}
	return []LeaseHolder{{"lb-1", int64(b.fakeElection), noon}}
}

func (electionWithDeath) DeadSince(node string) time.Time {
	if node != "lb-2" {
		return time.Time{}
	}
	return noon
}

func TestDirectorDeadInGossipIsSilent(t *testing.T) {
	node, ready := makeNode("lb-2", nil), makePod("lb-2", corev1.ConditionTrue)
	for name, tc := range map[string]struct {
		director electionWithDeath
		after    time.Duration
		objects  []client.Object
		want     string
		requeue  time.Duration
	}{
		"at once":                         {electionWithDeath{7, false}, time.Second, []client.Object{node, ready}, v1alpha1.ReasonSilent, silentPeriod - time.Second},
		"while it holds a Lease":          {electionWithDeath{7, true}, time.Second, []client.Object{node, ready}, v1alpha1.ReasonAlive, 0},
		"after the silent period":         {electionWithDeath{7, false}, silentPeriod, []client.Object{node, ready}, v1alpha1.ReasonAlive, 0},
		"the node's state has precedence": {electionWithDeath{7, false}, time.Second, []client.Object{ready}, v1alpha1.ReasonNodeNotReady, silentPeriod - time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClient(t, append(tc.objects, makeDirector("lb-2", "one", "Ready"))...)
			a := &Alive{Client: c, Node: "lb-1", Director: tc.director, Now: func() time.Time { return noon.Add(tc.after) }}
			result, err := a.Reconcile(t.Context(), reconcile.Request{})
			if err != nil || result.RequeueAfter != tc.requeue {
				t.Errorf("Reconcile() = %s, %v, want %s", result.RequeueAfter, err, tc.requeue)
			}
			var director v1alpha1.Director
			if err := c.Get(t.Context(), types.NamespacedName{Name: "lb-2"}, &director); err != nil {
				t.Fatal(err)
			}
			if have := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionAlive); have == nil || have.Reason != tc.want {
				t.Errorf("condition = %+v, want reason %s", have, tc.want)
			}
			if state := livenessOf(&director.Status).state; state == "" || (state == "Down") == (tc.want == v1alpha1.ReasonAlive) {
				t.Errorf("the state is %q with the reason %s", state, tc.want)
			}
		})
	}
}

func TestAliveCondition(t *testing.T) {
	dead := makeNode("lb-2", nil)
	dead.Status.Conditions[0].Status = corev1.ConditionUnknown
	node, ready := makeNode("lb-2", nil), makePod("lb-2", corev1.ConditionTrue)
	claiming := func(epoch int64) *v1alpha1.Director {
		d := makeDirector("lb-2", "one", "Ready")
		d.Status.Groups = []v1alpha1.GroupStatus{{Epoch: epoch}}
		return d
	}
	claimingOther := func(group int32, epoch int64) *v1alpha1.Director {
		d := makeDirector("lb-2", "one", "Ready")
		d.Status.Groups = []v1alpha1.GroupStatus{{Group: group, Epoch: epoch}}
		return d
	}
	for name, tc := range map[string]struct {
		term fakeElection
		// after is how long ago the term began.
		after   time.Duration
		objects []client.Object
		want    string
		// requeue is the expected RequeueAfter.
		requeue time.Duration
	}{
		"healthy":                      {7, time.Hour, []client.Object{node, ready}, v1alpha1.ReasonAlive, 0},
		"node is unreachable":          {7, time.Hour, []client.Object{dead, ready}, v1alpha1.ReasonNodeNotReady, 0},
		"node is deleted":              {7, time.Hour, []client.Object{ready}, v1alpha1.ReasonNodeNotReady, 0},
		"pod is deleted":               {7, time.Hour, []client.Object{node}, v1alpha1.ReasonPodNotReady, 0},
		"not written by a standby":     {0, time.Hour, []client.Object{node, ready}, "", 0},
		"not written for another pool": {7, time.Hour, []client.Object{node, ready, makeDirector("lb-2", "two", "Ready")}, "", 0},

		"predecessor, at the takeover":                        {7, 0, []client.Object{node, ready, claiming(6)}, v1alpha1.ReasonAlive, supersededGrace},
		"predecessor, within the grace period":                {7, time.Second, []client.Object{node, ready, claiming(6)}, v1alpha1.ReasonAlive, supersededGrace - time.Second},
		"predecessor, after the grace period":                 {7, supersededGrace, []client.Object{node, ready, claiming(6)}, v1alpha1.ReasonSuperseded, 0},
		"died during a handover":                              {7, supersededGrace, []client.Object{node, ready, claiming(7)}, v1alpha1.ReasonSuperseded, 0},
		"successor":                                           {7, time.Hour, []client.Object{node, ready, claiming(8)}, v1alpha1.ReasonAlive, 0},
		"holds another group":                                 {7, time.Hour, []client.Object{node, ready, claimingOther(1, 5)}, v1alpha1.ReasonAlive, 0},
		"lists a third node's group, within the grace period": {7, 0, []client.Object{node, ready, claimingOther(2, 4)}, v1alpha1.ReasonAlive, supersededGrace},
		"lists a third node's group":                          {7, supersededGrace, []client.Object{node, ready, claimingOther(2, 4)}, v1alpha1.ReasonSuperseded, 0},
		"lists an unknown group":                              {7, time.Hour, []client.Object{node, ready, claimingOther(3, 1)}, v1alpha1.ReasonAlive, 0},
		"predecessor on an unreachable node":                  {7, supersededGrace, []client.Object{dead, ready, claiming(6)}, v1alpha1.ReasonNodeNotReady, 0},
	} {
		t.Run(name, func(t *testing.T) {
			objects := tc.objects
			if len(objects) < 3 {
				objects = append(objects, makeDirector("lb-2", "one", "Ready"))
			}
			c := newClient(t, objects...)
			a := &Alive{Client: c, Node: "lb-1", Director: tc.term, Now: func() time.Time { return noon.Add(tc.after) }}
			result, err := a.Reconcile(t.Context(), reconcile.Request{})
			if err != nil {
				t.Fatal(err)
			}
			if result.RequeueAfter != tc.requeue {
				t.Errorf("RequeueAfter = %s, want %s", result.RequeueAfter, tc.requeue)
			}
			var director v1alpha1.Director
			if err := c.Get(t.Context(), types.NamespacedName{Name: "lb-2"}, &director); err != nil {
				t.Fatal(err)
			}
			condition := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionAlive)
			switch {
			case tc.want == "" && condition != nil:
				t.Errorf("condition = %+v, want none", condition)
			case tc.want != "" && (condition == nil || condition.Reason != tc.want || (condition.Status == "True") != (tc.want == v1alpha1.ReasonAlive)):
				t.Errorf("condition = %+v, want reason %s", condition, tc.want)
			}
		})
	}
}

func TestWriterIsAlwaysAlive(t *testing.T) {
	own := makeDirector("lb-2", "one", "Ready")
	own.Status.Groups = []v1alpha1.GroupStatus{{Epoch: 6}}
	c := newClient(t, own)
	a := &Alive{Client: c, Node: "lb-2", Director: fakeElection(7), Now: func() time.Time { return noon.Add(time.Hour) }}
	if _, err := a.Reconcile(t.Context(), reconcile.Request{}); err != nil {
		t.Fatal(err)
	}
	var director v1alpha1.Director
	if err := c.Get(t.Context(), types.NamespacedName{Name: "lb-2"}, &director); err != nil {
		t.Fatal(err)
	}
	if !meta.IsStatusConditionTrue(director.Status.Conditions, v1alpha1.ConditionAlive) {
		t.Errorf("conditions = %+v, want Alive to be true", director.Status.Conditions)
	}
}

func TestSupersededDirectorRecovers(t *testing.T) {
	director := makeDirector("lb-2", "one", "Ready")
	director.Status.Groups = []v1alpha1.GroupStatus{{Epoch: 6}}
	c := newClient(t, makeNode("lb-2", nil), makePod("lb-2", corev1.ConditionTrue), director)
	a := &Alive{Client: c, Node: "lb-1", Director: fakeElection(7), Now: func() time.Time { return noon.Add(time.Hour) }}
	for _, want := range []string{v1alpha1.ReasonSuperseded, v1alpha1.ReasonAlive} {
		if _, err := a.Reconcile(t.Context(), reconcile.Request{}); err != nil {
			t.Fatal(err)
		}
		if err := c.Get(t.Context(), types.NamespacedName{Name: "lb-2"}, director); err != nil {
			t.Fatal(err)
		}
		if have := meta.FindStatusCondition(director.Status.Conditions, v1alpha1.ConditionAlive); have == nil || have.Reason != want {
			t.Fatalf("condition = %+v, want reason %s", have, want)
		}
		director.Status.Groups = nil
		if err := c.Status().Update(t.Context(), director); err != nil {
			t.Fatal(err)
		}
	}
}

// staleListClient lists outdated Directors.
type staleListClient struct {
	client.Client
	stale v1alpha1.DirectorList
}

func (l *staleListClient) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	if directors, ok := into.(*v1alpha1.DirectorList); ok {
		l.stale.DeepCopyInto(directors)
		return nil
	}
	return l.Client.List(ctx, into, options...)
}

// The previous holder marked this director as not alive, and the cache has not seen that yet.
func TestNewTermRewritesAliveDespiteStaleCache(t *testing.T) {
	now := func() time.Time { return noon.Add(time.Hour) }
	own := makeDirector("lb-1", "one", "Ready")
	own.Status.Conditions = append(own.Status.Conditions, conditions.Alive(own, "", "", noon))
	// The fake client would recreate a deleted object on apply.
	c := interceptor.NewClient(newClient(t, own), interceptor.Funcs{
		SubResourceApply: func(ctx context.Context, c client.Client, of string, object runtime.ApplyConfiguration, options ...client.SubResourceApplyOption) error {
			if u, ok := object.(interface{ GetName() string }); ok && u.GetName() == "lb-0" {
				return apierrors.NewNotFound(v1alpha1.GroupVersion.WithResource("directors").GroupResource(), "lb-0")
			}
			return c.SubResource(of).Apply(ctx, object, options...)
		},
	})
	// A deleted Director comes first in the list.
	cache := v1alpha1.DirectorList{Items: []v1alpha1.Director{*makeDirector("lb-0", "one", "Ready"), *own.DeepCopy()}}
	a := &Alive{Client: &staleListClient{c, cache}, Node: "lb-1", Director: fakeElection(7), Now: now}
	for _, term := range []int64{7, 9} {
		apply, err := conditions.AliveApply(own, conditions.Alive(own, v1alpha1.ReasonSuperseded, "written by lb-2", now()), "Down")
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Status().Apply(t.Context(), client.ApplyConfigurationFromUnstructured(apply), client.FieldOwner(conditions.AliveManager), client.ForceOwnership); err != nil {
			t.Fatal(err)
		}
		a.Director = fakeElection(term)
		if _, err := a.Reconcile(t.Context(), reconcile.Request{}); err != nil {
			t.Fatal(err)
		}
		if err := c.Get(t.Context(), types.NamespacedName{Name: "lb-1"}, own); err != nil {
			t.Fatal(err)
		}
		if !meta.IsStatusConditionTrue(own.Status.Conditions, v1alpha1.ConditionAlive) {
			t.Errorf("in term %d conditions = %+v, want that lb-1 is alive", term, own.Status.Conditions)
		}
	}
}

func TestAliveRefersToAMissingBGPSession(t *testing.T) {
	cluster := clusterState{nodes: []corev1.Node{*makeNode("lb-2", nil)}}
	for state, want := range map[string]bool{v1alpha1.BGPConnecting: true, v1alpha1.BGPEstablished: false} {
		director := makeDirector("lb-2", "one", "Ready")
		director.Status.BGPPeers = []v1alpha1.BGPPeerStatus{{Name: "router", State: state}}
		reason, message := cluster.notAlive(director, false, false)
		if reason != v1alpha1.ReasonPodNotReady || strings.Contains(message, v1alpha1.ConditionRoutesAdvertised) != want {
			t.Errorf("with a session that is %s: %s: %s", state, reason, message)
		}
	}
}
