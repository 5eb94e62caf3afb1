//go:build rig

package rig

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// Without connection sync, every connection is as unknown to the successor as a young one is with it.
func TestConnectionsAfterFalseTakeover(t *testing.T) {
	rigtest.Long(t)
	const count = 20
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	p.settle(t)
	for _, synced := range []bool{true, false} {
		if !synced {
			p.PatchPool(t, `{"spec":{"connectionSync":{"mode":"Disabled"}}}`)
			time.Sleep(10 * time.Second)
		}
		active, standby := p.roles(t)
		idle, busy := p.Hold(t, rigtest.HTTP(webVIP), count), p.Hold(t, rigtest.HTTP(webVIP), count)
		time.Sleep(4 * time.Second)
		resume := active.Director.Pause(t)
		heal := active.Cut(t, network.All)
		p.AwaitHolder(t, standby)
		time.Sleep(500 * time.Millisecond)
		busyEnded := busy.Probe(rigtest.SlowResponse)
		heal()
		resume()
		time.Sleep(2 * time.Second)
		idleEnded := idle.Probe(rigtest.SlowResponse)
		t.Logf("synced %t: of %d connections each, %d ended that sent during the pause, and %d that did not",
			synced, count, len(busyEnded), len(idleEnded))
		if synced && len(busyEnded) > 0 {
			t.Errorf("synced connections ended: %v", busyEnded)
		}
		if len(idleEnded) > 0 {
			t.Errorf("idle connections ended: %v", idleEnded)
		}
	}
}
