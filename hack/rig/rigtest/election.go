package rigtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// Series of a director's metrics that describe the election.
const (
	// ActiveSeries is 1 while the director announces group 0.
	ActiveSeries = `lvs_director_active{group="0",pool="default"}`
	// GossipMembersSeries counts the other directors that are alive according to gossip.
	GossipMembersSeries = "lvs_director_gossip_members"
)

// LeaseKey returns the name of a group's Lease.
func LeaseKey(group int) client.ObjectKey {
	return client.ObjectKey{Namespace: objects.Namespace, Name: fmt.Sprintf("default-%d", group)}
}

// Lease returns a group's Lease, which is empty if it does not exist yet.
func (r *Rig) Lease(t *testing.T, group int) *coordinationv1.Lease {
	t.Helper()
	var lease coordinationv1.Lease
	Must(t, client.IgnoreNotFound(r.API.Get(t.Context(), LeaseKey(group), &lease)))
	return &lease
}

// Holder returns the node that holds a group's Lease, or nil.
func (r *Rig) Holder(t *testing.T, group int) *Node {
	t.Helper()
	holder := r.Lease(t, group).Spec.HolderIdentity
	for _, node := range r.Directors {
		if holder != nil && *holder == node.Name {
			return node
		}
	}
	return nil
}

// AwaitHolder waits until a node holds the Lease of group 0.
func (r *Rig) AwaitHolder(t *testing.T, want *Node) {
	t.Helper()
	Eventually(t, 3*time.Minute, func() error {
		if got := r.Holder(t, 0); got != want {
			return fmt.Errorf("%v holds the Lease, want %s", got, want)
		}
		return nil
	})
}

// AwaitCandidates waits until all directors are ready and could take over, and one holds the Lease.
// At that point no kernel answers for a VIP by itself, unless the rig has only one director.
func (r *Rig) AwaitCandidates(t *testing.T) {
	t.Helper()
	for _, node := range r.Directors {
		node.Director.AwaitReady(t)
	}
	Eventually(t, 3*time.Minute, func() error {
		for _, node := range r.Directors {
			conditions := node.DirectorStatus(t).Conditions
			candidate := meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionCandidate)
			missesPeers := len(r.Directors) > 1 && meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionKernelAnswers)
			if !candidate || missesPeers {
				return fmt.Errorf("%s is not a candidate, or its kernel answers: %+v", node, conditions)
			}
		}
		if r.Holder(t, 0) == nil {
			return fmt.Errorf("nobody holds the Lease %s", LeaseKey(0))
		}
		return nil
	})
}

// Announces reports whether the node's director announces group 0. The director must be running.
func (n *Node) Announces(t *testing.T) bool {
	t.Helper()
	return n.Director.Metrics(t)[ActiveSeries] == 1
}

// Transitions counts the role changes of the node's director by reason, since its process started.
// If reasons are given, it omits all others.
func (n *Node) Transitions(t *testing.T, reasons ...string) map[string]float64 {
	t.Helper()
	counts := map[string]float64{}
	for series, count := range n.Director.Metrics(t) {
		if reason, found := strings.CutPrefix(series, `lvs_director_transitions_total{reason="`); found && count > 0 {
			counts[strings.TrimSuffix(reason, `"}`)] = count
		}
	}
	maps.DeleteFunc(counts, func(reason string, _ float64) bool { return len(reasons) > 0 && !slices.Contains(reasons, reason) })
	return counts
}
