package director

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func (n *fakeNode) setNFTables(loaded bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.missing = nil
	if !loaded {
		n.missing = []kmod.Missing{{Name: programmer.GuardModule}}
	}
}

func wantNoVIPWithoutNFTables(t *testing.T, p *process) {
	t.Helper()
	if got := p.node.fake.State(); len(got.Addresses)+len(got.Services) > 0 {
		t.Errorf("the kernel has the addresses %v and the services %v", got.Addresses, got.Services)
	}
	if p.Announces(vip1.Addr) || p.Plans.Store.MayAnnounce(vip1) || p.Ready() == nil {
		t.Errorf("announces: %t, may announce: %t, Ready = %v", p.Announces(vip1.Addr), p.Plans.Store.MayAnnounce(vip1), p.Ready())
	}
	c := meta.FindStatusCondition(p.object().Status.Conditions, v1alpha1.ConditionCandidate)
	if c.Status != metav1.ConditionFalse || c.Reason != v1alpha1.ReasonModuleMissing || !strings.Contains(c.Message, "nf_tables") {
		t.Errorf("the condition is %+v, want it to name the missing module", c)
	}
}

func TestALoneDirectorServesNoVIPUntilNFTablesIsLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, speaker := newNode(11), &fakeSpeaker{}
		node.setNFTables(false)
		p := startAs(t, "lb-1", node, &fakeLeases{}, t.TempDir(), speaker.install)
		p.Join(poolWithTwoRouters())
		p.SetPeers(peers.Rank{}, nil)
		p.admittedBy("a", "b")
		p.plan(vip1)
		advance(time.Minute)
		wantNoVIPWithoutNFTables(t, p)
		speaker.locked(func() {
			if speaker.routes > 0 {
				t.Errorf("%d routes were advertised", speaker.routes)
			}
		})
		node.setNFTables(true)
		advance(20 * time.Second)
		if !p.Announces(vip1.Addr) || p.Ready() != nil {
			t.Errorf("with the module: %+v", p.Status())
		}
	})
}

func TestVIPsOfThePreviousProcessAreRemovedWithoutNFTables(t *testing.T) {
	for name, keepsCheckpoint := range map[string]bool{"with a checkpoint": true, "without a checkpoint": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leases, dir := &fakeLeases{}, t.TempDir()
				previous := active(t, leases, dir)
				previous.stop()
				previous.node.setNFTables(false)
				if !keepsCheckpoint {
					dir = t.TempDir()
				}
				p := start(t, "lb-1", previous.node, leases, dir)
				if !keepsCheckpoint {
					p.Join(pool())
				}
				advance(time.Minute)
				wantNoVIPWithoutNFTables(t, p)
			})
		})
	}
}

func TestADirectorWithoutNFTablesServesWhileTheGuardIsDisabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, unguarded := newNode(11), pool()
		unguarded.Guard = false
		node.setNFTables(false)
		p := start(t, "lb-1", node, &fakeLeases{}, t.TempDir())
		p.Join(unguarded)
		p.SetPeers(peers.Rank{}, nil)
		p.plan(vip1)
		advance(20 * time.Second)
		if got := node.fake.State(); len(got.Guard) > 0 || len(got.Services) == 0 {
			t.Errorf("the kernel has %d guard entries and %d services", len(got.Guard), len(got.Services))
		}
		if status := p.Status(); len(status.MissingModules) != 1 || p.Ready() != nil || !p.Announces(vip1.Addr) {
			t.Errorf("missing %v, Ready = %v, announcing %t", status.MissingModules, p.Ready(), p.Announces(vip1.Addr))
		}
		p.Join(pool())
		advance(20 * time.Second)
		wantNoVIPWithoutNFTables(t, p)
	})
}

func TestIPVSLoadedDuringPrepareIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		setIPVS := func(loaded bool) {
			p.node.mu.Lock()
			defer p.node.mu.Unlock()
			p.node.ipvs = loaded
		}
		p.node.Script(func(c kernelCall) kernelFault {
			if c.Method == "Prepare" {
				go setIPVS(true)
			}
			return kernelWorks
		})
		setIPVS(false)
		Repairs{p.Director}.RepairNode() // This makes the director read the facts.
		advance(3 * time.Second)
		if status := p.Status(); status.IPVS != conditions.IPVSAvailable || p.view().Host.Err != nil {
			t.Errorf("IPVS is reported as available: %t, error %v", status.IPVS == conditions.IPVSAvailable, status.Failure)
		}
	})
}
