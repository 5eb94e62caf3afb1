//go:build rig

package lifecycle

import (
	"context"
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestSIPp lets the only pod of a Service make and receive calls. The trunk accepts only port 5060 of the VIP.
func TestSIPp(t *testing.T) {
	s := newEgressSite(t, *seed)
	s.serve = func(context.Context, *pod) error { return nil }
	active, standby := s.roles()
	worker := s.machines[2]
	s.add(s.sip, standby)
	s.callBothWays("at the start")

	// Calls during the update leave the flows that used to block the new pod.
	old := s.podsOf(s.sip)[0]
	s.filterPartner()
	s.add(s.sip, worker)
	s.beginTermination(old)
	time.Sleep(podBound)
	s.call("during a rolling update", s.podsOf(s.sip)[1])
	s.remove(old)
	s.callBothWays("after a rolling update")

	s.powerOff(worker)
	time.Sleep(downtime)
	s.powerOn(worker)
	time.Sleep(nodeStartBound)
	s.callBothWays("after a reboot")

	s.powerOff(active)
	s.AwaitHolder(t, standby.Node)
	s.callBothWays("after a takeover")
}

func (s *egressSite) callBothWays(when string) {
	time.Sleep(podBound)
	s.awaitEgress(s.sip, egressStatusBound, v1alpha1.ReasonReady, "")
	s.filterPartner(fmt.Sprintf("udp sport != %d drop", sipPort))
	s.call(when, s.podsOf(s.sip)[0])
}

// phone is where SIPp listens on a host, and the address that its peer calls.
type phone struct {
	host        string
	own, public netip.AddrPort
}

func (p phone) sipp(args ...string) []string {
	return rigtest.Debian("sipp", append(args, "-nostdin", "-i", p.own.Addr().String(), "-p", fmt.Sprint(p.own.Port()))...)
}

// call places five calls from a pod to the trunk, and then five from the trunk to the Service.
func (s *egressSite) call(when string, p *pod) {
	trunk := phone{network.Far, s.partnerAt(sipPort), s.partnerAt(sipPort)}
	own, vip := netip.MustParseAddr(p.machine.podAddresses(p.number)[s.family]), netip.MustParseAddr(s.sip.vips[0])
	server := phone{p.name, netip.AddrPortFrom(own, podPort), netip.AddrPortFrom(vip, sipPort)}
	for _, ends := range [][2]phone{{server, trunk}, {trunk, server}} {
		caller, callee := ends[0], ends[1]
		answering := rigtest.Start(s.t, callee.host, callee.sipp("-sn", "uas")...)
		time.Sleep(time.Second)
		calls := caller.sipp("-sn", "uac", "-m", "5", "-recv_timeout", "3s", "-timeout", "10s", "-timeout_error", callee.public.String())
		if _, err := network.Run(s.t.Context(), caller.host, "", calls...); err != nil {
			s.t.Errorf("%s, the calls from %s have failed: %.600s", when, caller.host, err)
		} else {
			s.logf("%s, %s has completed 5 calls", when, caller.host)
		}
		rigtest.Terminate(s.t, answering, syscall.SIGKILL)
	}
}
