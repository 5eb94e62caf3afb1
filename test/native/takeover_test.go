//go:build rig

package native

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func TestStandbyReportsBlockedGossip(t *testing.T) {
	standby := newSegments(t, layout{})[0].standbys()[0]
	rigtest.Sh(t, standby.Name, "nft 'table ip fault { chain in { type filter hook input priority 0; udp dport 7956 drop; }; }'")
	standby.AwaitCondition(t, v1alpha1.ConditionEarlyTakeover, v1alpha1.ReasonNoHeartbeats)
	rigtest.Sh(t, standby.Name, "nft delete table ip fault")
	standby.AwaitCondition(t, v1alpha1.ConditionEarlyTakeover, v1alpha1.ReasonReady)
}
