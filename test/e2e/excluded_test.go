//go:build e2e

package e2e

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// excludesActive labels the active director's node to be left out of load balancers. The VIPs
// move without loss, and stay where they are when the other node gets the label too.
func excludesActive(t *testing.T, s *suite) {
	label := func(node, value string) {
		s.patchNode(t, node, fmt.Sprintf(`{"metadata":{"labels":{%q:%s}}}`, corev1.LabelNodeExcludeBalancers, value))
	}
	first := s.holder(t)
	second := peerOf(first)
	// In the other order the holder would be the only labelled director, and would hand over.
	t.Cleanup(func() { label(second, "null"); label(first, "null") })
	// A cold director is no successor.
	s.awaitDirectorCondition(t, second, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	before := s.lastTransition(t, second)
	s.wantNoLoss(t, func() {
		label(first, `""`)
		s.awaitHolder(t, second)
	})
	s.wantTakeover(t, second, before, "Handover")
	s.awaitPair(t) // The labelled director is still a candidate.

	label(second, `""`)
	pause(t, 5*time.Second)
	s.keeps(t, second)
}
