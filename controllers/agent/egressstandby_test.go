package agent

import (
	"net/netip"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
)

// recordingEgress is an EgressNode that keeps the latest plan.
type recordingEgress struct{ last egress.Node }

func (e *recordingEgress) SetPlan(plan egress.Node)                            { e.last = plan }
func (*recordingEgress) Obstacle() string                                      { return "" }
func (*recordingEgress) Problem(types.NamespacedName) (reason, message string) { return "", "" }

func (*recordingEgress) ConnectionsOf(netip.Addr) (none netstate.PodConnections) { return none }

// Replies reach a standby only if routers have a route to the VIP, and do not prefer that of the active director.
func TestStandbyWithoutModulesKeepsEgressIfItGetsNoReplies(t *testing.T) {
	const mh, wrr = v1alpha1.SchedulerMaglevHashing, v1alpha1.SchedulerWeightedRoundRobin
	onlyARP := []v1alpha1.BGPRange{{Addresses: []v1alpha1.AddressRange{"192.0.2.0/24"}, Announce: v1alpha1.AnnounceL2}}
	router4 := []v1alpha1.BGPPeer{{Name: "router", Address: "192.0.2.254"}}
	router6 := []v1alpha1.BGPPeer{{Name: "router", Address: "2001:db8::fe"}}
	for name, c := range map[string]struct {
		bgp       *v1alpha1.BGP
		scheduler v1alpha1.Scheduler
	}{
		"a pool without BGP":               {nil, mh},
		"a range with announce L2":         {&v1alpha1.BGP{Peers: router4, Ranges: onlyARP}, mh},
		"BGP only for the other family":    {&v1alpha1.BGP{Peers: router6}, mh},
		"a scheduler that does not spread": {&v1alpha1.BGP{Peers: router4}, wrr},
	} {
		t.Run(name, func(t *testing.T) {
			vs := selectorServer("mail", "mail", "192.0.2.1")
			vs.Spec.Egress = &v1alpha1.Egress{}
			vs.Spec.Scheduler = c.scheduler
			f := newFixture(t, vs, pod("mail", "mail"))
			f.addresses = []netip.Prefix{netip.MustParsePrefix("192.0.2.31/24")}
			p := pool()
			if err := f.api.Get(t.Context(), client.ObjectKeyFromObject(p), p); err != nil {
				t.Fatal(err)
			}
			p.Spec.BGP = c.bgp
			p.Spec.Election.Groups = 1
			p.Spec.Egress = &v1alpha1.PoolEgress{PodNetworks: []v1alpha1.AddressRange{"10.1.0.0/16"}}
			p.Spec.Allow[0].Egress = v1alpha1.PermissionAllowed
			if err := f.api.Update(t.Context(), p); err != nil {
				t.Fatal(err)
			}
			director := func(name, address string) *v1alpha1.Director {
				d := &v1alpha1.Director{Name: name}
				d.Spec = v1alpha1.DirectorSpec{NodeName: name, DirectorPoolName: p.Name}
				d.Status.Address, d.Status.Addresses = address, []string{address + "/24"}
				return d
			}
			active, standby := director("lb-1", "192.0.2.250"), director("lb-2", "192.0.2.251")
			active.Status.Groups = []v1alpha1.GroupStatus{{Group: 0}}
			standby.Status.MissingModules = []v1alpha1.MissingModule{{Name: "nft_dup_ipv4"}}
			f.create(active, standby)
			node := &recordingEgress{}
			f.controller.Forwarder.Egress.Node = node

			f.reconcileAfter(0)
			if _, translated := node.last.Rules.Sources[netip.MustParseAddr("192.0.2.1")]; !translated {
				t.Errorf("the pod does not connect from the VIP: %+v", node.last.Reports)
			}
		})
	}
}
