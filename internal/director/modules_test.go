package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestMissingModuleReachesWorkerAndStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		facts := p.view().Host.Facts
		facts.Missing = []kmod.Missing{{Name: programmer.GuardModule}}
		p.current().preparer.Record(facts, nil)
		advance(time.Second)
		if got := p.node.fake.State(); len(got.Guard) > 0 || len(got.Services) == 0 {
			t.Errorf("without nftables the kernel has %d guard entries and %d services", len(got.Guard), len(got.Services))
		}
		if status := p.Status(); len(status.MissingModules) != 1 || p.view().Host.Err != nil || len(status.Groups) == 0 {
			t.Errorf("missing %v, error %v, announcing %t", status.MissingModules, status.Failure, len(status.Groups) > 0)
		}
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
