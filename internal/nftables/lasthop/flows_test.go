package lasthop

import (
	"errors"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var (
	flowVIP   = netip.MustParseAddr("192.0.2.100")
	flowPod   = netip.MustParseAddr("10.244.1.5")
	formerPod = netip.MustParseAddr("10.244.1.6")
	syslog    = netstate.ServiceKey{Key: netstate.Key{Addr: flowVIP}, Protocol: netstate.UDP, Port: 514}
	https     = netstate.ServiceKey{Key: netstate.Key{Addr: flowVIP}, Protocol: netstate.TCP, Port: 443}
	onePod    = []netstate.Backend{{Addr: flowPod, Port: 8000}}
)

func hopWith(backends netstate.Backends) netstate.LastHop {
	return netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{syslog: {}, https: {}},
		Services:  map[netstate.ServiceKey]netstate.Backends{syslog: backends, https: backends},
	}
}

func TestStaleFlows(t *testing.T) {
	serving := hopWith(netstate.Backends{Pods: onePod})
	lingering := hopWith(netstate.Backends{})
	diverted := hopWith(netstate.Backends{Pods: onePod, Diverted: true})
	nodePort := hopWith(netstate.Backends{Pods: onePod, Node: true})
	failed := hopWith(netstate.Backends{Pods: onePod, Failed: []netip.Addr{formerPod}})
	vacated := serving
	vacated.Vacated = map[netstate.ServiceKey][]netip.Addr{https: {formerPod}}
	to := func(service netstate.ServiceKey, replier netip.Addr) flow {
		return flow{service: service, replier: replier, replierPort: 8000}
	}
	for name, tc := range map[string]struct {
		hop   netstate.LastHop
		flow  flow
		stale bool
	}{
		"UDP to the pod":                       {serving, to(syslog, flowPod), false},
		"UDP to a former pod":                  {serving, to(syslog, formerPod), true},
		"UDP to a former target port":          {serving, flow{service: syslog, replier: flowPod, replierPort: 7000}, true},
		"UDP from before the rules":            {serving, to(syslog, flowVIP), true},
		"UDP that began with a reply":          {serving, flow{origin: syslog}, true},
		"UDP after the last pod":               {lingering, to(syslog, flowPod), true},
		"UDP to a director, without pods":      {lingering, to(syslog, flowVIP), false},
		"UDP to a director, with unready pods": {diverted, to(syslog, flowVIP), false},
		"UDP to a pod behind a NodePort":       {nodePort, to(syslog, formerPod), false},
		"UDP from before a NodePort's rules":   {nodePort, to(syslog, flowVIP), true},
		"UDP of another program":               {netstate.LastHop{}, to(syslog, flowPod), false},
		"TCP from before the rules":            {serving, to(https, flowVIP), false},
		"TCP to a draining pod":                {serving, to(https, formerPod), false},
		"TCP to a failed pod":                  {failed, to(https, formerPod), true},
		"TCP to a deleted pod":                 {vacated, to(https, formerPod), true},
	} {
		if got := desiredFlowsOf(tc.hop, map[netip.Addr]bool{formerPod: true}).isStale(tc.flow); got != tc.stale {
			t.Errorf("%s: stale = %t, want %t", name, got, tc.stale)
		}
	}
	if !(desiredFlows{inherited: map[netip.Addr]bool{flowVIP: true}}).isStale(to(syslog, flowPod)) {
		t.Error("a UDP flow stays on a pod that left while no agent ran")
	}
}

func TestWhenConntrackIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c cleaner
		for _, step := range []struct {
			name      string
			failed    netip.Addr
			after     time.Duration
			rewritten bool
			result    error
			reads     bool
		}{
			{name: "the start", reads: true},
			{name: "no change"},
			{name: "a new unready pod", failed: formerPod},
			{name: "flushed rules", rewritten: true, result: io.EOF, reads: true},
			{name: "a retry", reads: true},
			{name: "the audit", after: 2 * auditInterval, reads: true},
			{name: "a failed pod", failed: flowPod, reads: true},
		} {
			time.Sleep(step.after)
			hop := hopWith(netstate.Backends{Pods: onePod, Failed: []netip.Addr{step.failed}})
			c.expect(desiredFlowsOf(hop, map[netip.Addr]bool{flowPod: true}), step.rewritten)
			read := false
			err := c.reconcile(func(bool, func(flow) bool) error {
				read = true
				return step.result
			})
			synctest.Wait()
			if read != step.reads || errors.Is(err, io.EOF) != (step.name == "a retry") {
				t.Errorf("%s: read = %t with error %v, want %t", step.name, read, err, step.reads)
			}
		}
	})
}
