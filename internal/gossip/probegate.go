package gossip

import (
	"context"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// maxProbePause is the time between probes while no message is late.
	maxProbePause = 4 * time.Second
	// probesPerOpening is enough for a suspicion and its refutation to travel with the probes.
	probesPerOpening = 3
)

// probeGate limits memberlist's probes to the times when they matter. A member is dead only if its
// heartbeats are missing too, so probes prove nothing while those arrive, and would take a third of
// a director's CPU time.
//
// memberlist cannot change its probe interval. But it probes from one goroutine, which calls its
// PingDelegate without a lock. TestProbeGate verifies that for each version of the library.
type probeGate struct{ permits chan struct{} }

func newProbeGate() *probeGate { return &probeGate{make(chan struct{}, probesPerOpening)} }

// open lets the next probes run at the configured interval. It never blocks.
func (p *probeGate) open() {
	for range probesPerOpening {
		wakeup.Signal(p.permits).Notify()
	}
}

// AckPayload implements memberlist.PingDelegate.
func (*probeGate) AckPayload() []byte { return nil }

// NotifyPingComplete implements memberlist.PingDelegate. It delays the probe after a successful one.
func (p *probeGate) NotifyPingComplete(*memberlist.Node, time.Duration, []byte) {
	wakeup.Wait(context.Background(), p.permits, wakeup.NextTick(maxProbePause))
}
