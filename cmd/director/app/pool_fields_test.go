package app

import (
	"reflect"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/fields"
)

func TestNewFieldsOfAPoolReachTheDirector(t *testing.T) {
	// The planner and other controllers read these from the DirectorPool itself.
	readElsewhere := []string{"NodeSelector", "Egress", "Allow", "Election.Priorities", "Notify", "PassiveDetection"}
	// These are converted, but the generated values are no valid constants, addresses or intervals.
	needValidValues := []string{
		"Gateways.Address", "Election.Preemption.Policy", "ConnectionSync.Mode", "ConnectionSync.Group", "Gossip.HeartbeatInterval",
		"IPVS.PersistenceAtZeroWeight", "Guard", "BGP.Communities", "BGP.Withdraw", "BGP.RackLabel",
		"BGP.Peers.Address", "BGP.Peers.NodeSelector", "BGP.Peers.Families", "BGP.Peers.SourceNetwork", "BGP.Peers.TTLSecurity",
		"BGP.Ranges.Addresses", "BGP.Ranges.Announce", "BGP.Ranges.Communities", "BGP.Ranges.Withdraw", "BGP.Ranges.Aggregate.Communities",
	}
	convert := func(spec v1alpha1.DirectorPoolSpec) []any {
		spec.BGP.Peers[0].NodeSelector = nil // The generated selector matches no node.
		return []any{poolOf(v1alpha1.DirectorPool{Spec: spec}), bgpOf(spec.BGP, nil)}
	}
	fields.CheckEqual(t, "poolOf or bgpOf in cmd/director/app",
		func(a, b v1alpha1.DirectorPoolSpec) bool { return reflect.DeepEqual(convert(a), convert(b)) },
		slices.Concat(readElsewhere, needValidValues)...)
}
