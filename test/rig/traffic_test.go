//go:build rig

package rig

import (
	"fmt"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// underLoad runs an event while the client opens 50 connections a second to webVIP.
func underLoad(t *testing.T, timeout time.Duration, event func()) load.Summary {
	t.Helper()
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 50, Timeout: timeout})
	time.Sleep(2 * time.Second)
	event()
	time.Sleep(5 * time.Second)
	return stop()
}

// wantNoLoss runs an event under load. No new connection may lose even one packet, and every open
// connection must survive.
func (p pool) wantNoLoss(t *testing.T, event func()) {
	t.Helper()
	p.wantNoLossWithin(t, load.Timeout, event)
}

// wantNoLossWithin is wantNoLoss with another request timeout.
func (p pool) wantNoLossWithin(t *testing.T, timeout time.Duration, event func()) {
	t.Helper()
	open := p.Hold(t, rigtest.HTTP(webVIP), openConnections)
	wantNoFailures(t, underLoad(t, timeout, event))
	wantAlive(t, webVIP, open)
}

// wantLittleLoss runs an event under load, and allows one request in a hundred to fail. Directors
// that cannot reach each other cannot relay the requests that are in flight when the client moves.
func wantLittleLoss(t *testing.T, event func()) {
	t.Helper()
	if sum := underLoad(t, load.Timeout, event); sum.Requests == 0 || sum.Failed > sum.Requests/100 {
		t.Errorf("%d of %d requests failed, want at most 1%%", sum.Failed, sum.Requests)
	}
}

// wantShortOutage runs an event under load. Some requests must fail, or the event did not happen.
func wantShortOutage(t *testing.T, bound time.Duration, event func()) {
	t.Helper()
	sum := underLoad(t, load.Timeout, event)
	if sum.Failed == 0 {
		t.Error("no request failed")
	}
	wantRecovery(t, sum, bound)
}

// wantRecovery fails the test unless requests were sent, and their longest outage kept a bound.
func wantRecovery(t *testing.T, sum load.Summary, bound time.Duration) {
	t.Helper()
	if limit := guaranteed(bound); sum.Requests == 0 || sum.Outage > limit {
		t.Errorf("%d of %d requests failed with an outage of %s, want at most %s", sum.Failed, sum.Requests, sum.Outage, limit)
	}
}

func wantAlive(t *testing.T, vip string, open *load.Held) {
	t.Helper()
	if lost := open.Probe(rigtest.SlowResponse); len(lost) > 0 {
		t.Errorf("%d of %d open connections to %s were lost: %v", len(lost), openConnections, vip, lost[0])
	}
}

// holdSynced opens connections to VIPs and waits until the standby knows them. The returned
// function fails the test if any of them was lost.
func (p pool) holdSynced(t *testing.T, vips ...string) (wantAllAlive func()) {
	t.Helper()
	open := map[string]*load.Held{}
	for _, vip := range vips {
		open[vip] = p.Hold(t, rigtest.HTTP(vip), openConnections)
	}
	time.Sleep(syncDelay)
	return func() {
		t.Helper()
		for vip, connections := range open {
			wantAlive(t, vip, connections)
		}
	}
}

const (
	// An idle connection sends a request every idlePace, and kernels forget it after idleTimeout.
	// The ratio is that of one packet a minute to the kernel's default timeout of 15 minutes.
	idleTimeout, idlePace = 45 * time.Second, 3 * time.Second
	// idleResync is how long a rebooted director needs to learn of every idle connection. A kernel
	// resends a connection with the first packet after 10 s, and buffers it for up to 2 s.
	idleResync = 20 * time.Second
	// idleResponseTimeout allows for TCP, which retransmits after up to twice the outage.
	idleResponseTimeout = 2*maxOutage + 5*time.Second
)

// expireSoon makes the kernels forget a connection after idleTimeout. No scenario may then keep a
// connection silent for that long.
func (p pool) expireSoon(t *testing.T) {
	t.Helper()
	p.PatchPool(t, fmt.Sprintf(`{"spec":{"ipvs":{"tcpTimeout":%q}}}`, idleTimeout))
	for _, node := range p.Directors {
		awaitOutput(t, time.Minute, node.Name, "ipvsadm -L --timeout", fmt.Sprintf(": %.0f ", idleTimeout.Seconds()), true)
	}
}

// holdIdle keeps six mostly idle connections to each of allVIPs until the test ends. The returned
// function fails the test if one was lost, or if none was answered since the previous call.
func (p pool) holdIdle(t *testing.T) (wantAllAlive func(*testing.T)) {
	t.Helper()
	open, answered := map[string]*load.Held{}, map[string]int{}
	for _, vip := range allVIPs {
		open[vip] = p.Hold(t, rigtest.HTTP(vip), 6)
		wait := open[vip].StartProbing(t.Context(), idlePace, idleResponseTimeout)
		t.Cleanup(func() {
			if lost := wait(); len(lost) > 0 {
				t.Errorf("%d idle connections to %s were lost: %v", len(lost), vip, lost[0])
			}
		})
	}
	return func(t *testing.T) {
		t.Helper()
		for vip, connections := range open {
			answers, lost := connections.Progress()
			if len(lost) > 0 || answers == answered[vip] {
				t.Errorf("idle connections to %s had %d new answers and lost %v, want answers and no loss", vip, answers-answered[vip], lost)
			}
			answered[vip] = answers
		}
	}
}
