package conditions

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// survey is what was found of a VirtualServer's real servers, by address and by
// service. It is made in one pass over their destinations.
type survey struct {
	places   map[netip.Addr]*place
	services map[netstate.ServiceKey]*tally
	// order lists the services.
	order []netstate.ServiceKey
}

// standing is how one destination was found.
type standing struct {
	// server is what the plan says of it.
	server plan.Server
	// meant says that the kernel is to have it: it is neither left out nor Disabled.
	meant bool
	// verdict and detail are its checks' and its pod's, if it is meant.
	verdict health.Status
	detail  finding
	// weight is what the kernel gives it.
	weight uint32
}

// leftOut is why it is left out; none if it is not.
func (s standing) leftOut() Failure { return Failure{s.server.Reason, s.server.Message} }

// wanted says whether it is to get new connections.
func (s standing) wanted() bool {
	return s.server.State == v1alpha1.RealServerEnabled && s.server.Weight > 0
}

// look makes the survey.
func look(in Outcome) survey {
	s := survey{places: map[netip.Addr]*place{}, services: map[netstate.ServiceKey]*tally{}, order: servicesOf(in)}
	for _, service := range s.order {
		s.services[service] = newTally(in.Addresses[service.Key.Addr], service)
	}
	written := map[netip.Addr]plan.Server{}
	for i := range in.VirtualServer.Spec.RealServers {
		server := &in.VirtualServer.Spec.RealServers[i]
		if addr, err := netip.ParseAddr(string(server.Address)); err == nil {
			written[addr] = asWritten(server)
			s.at(addr).written = true
		}
	}
	for _, vip := range addressesOf(in.VirtualServer) {
		address := single(in, in.Addresses[vip])
		for _, key := range destinationsOf(address.Desired) {
			if t := s.services[key.Service]; t != nil {
				found := inspect(in, address, key, written[key.Addr])
				t.count(key.Addr, found)
				s.at(key.Addr).add(found, t)
			}
		}
		s.addDraining(address, in.Now)
	}
	for addr, server := range written {
		if p := s.at(addr); !p.planned {
			p.want(server)
		}
	}
	return s
}

// single returns what is planned and found of a VIP as if each pod that is reached through its
// node were a destination. Pods that are up have what their node has.
func single(in Outcome, address Address) Address {
	up := func(key netstate.DestinationKey) bool {
		_, unready := address.Desired.Unready[key]
		verdict, _ := judge(in, address.Desired.Checks[key])
		return !unready && verdict == health.Up
	}
	if in.Report != nil {
		address.Desired = address.Desired.WithReportedWeights(func(probe health.Probe) health.Answer { return in.Report(probe).Answer })
	}
	desired, have := address.Desired.Single(netstate.Observation{State: address.State}, up)
	for key, pod := range desired.Delivered {
		if pod.Leaving {
			delete(desired.State.Destinations, key) // It is wanted for the connections that it has.
		}
	}
	address.Desired, address.State = desired, have.State
	return address
}

func (s *survey) at(addr netip.Addr) *place {
	if s.places[addr] == nil {
		s.places[addr] = &place{}
	}
	return s.places[addr]
}

// addDraining notes what is on its way out and still in the kernel. The sorry
// server comes and goes too, but is no real server. Since when a pod leaves whose node goes
// on with its connections the status so far knows, or nobody.
func (s *survey) addDraining(address Address, now time.Time) {
	for key, since := range address.Draining {
		t := s.services[key.Service]
		// Of a node only its pods are shown.
		destination, present := address.State.Destinations[key]
		if !present || t == nil || key.Addr == t.sorry || netstate.StandsForNode(key, destination) {
			continue
		}
		if p := s.at(key.Addr); p.draining.IsZero() || since.Before(p.draining) {
			p.draining = since
		}
	}
	for key, pod := range address.Desired.Delivered {
		if _, present := address.State.Destinations[key]; present && pod.Leaving && s.services[key.Service] != nil {
			s.at(key.Addr).draining = now
		}
	}
}

// asWritten is a real server of the spec as a plan would show it.
func asWritten(server *v1alpha1.RealServer) plan.Server {
	weight := int32(1)
	if server.Weight != nil {
		weight = max(0, *server.Weight)
	}
	return plan.Server{Weight: uint32(weight), State: cmp.Or(server.State, v1alpha1.RealServerEnabled)}
}

// inspect finds out how a destination is. Where the plan says nothing of the server, written
// holds, or what the kernel is to have.
func inspect(in Outcome, address Address, key netstate.DestinationKey, written plan.Server) standing {
	_, meant := address.Desired.State.Destinations[key]
	server, told := address.Desired.Servers[key]
	switch {
	case told:
	case written.State != "":
		server = written
	default:
		server, _ = address.Desired.Server(key)
	}
	server.State = cmp.Or(server.State, v1alpha1.RealServerEnabled)
	found := standing{server: server, meant: meant && server.Reason == ""}
	if !found.meant {
		return found
	}
	found.weight = address.State.Destinations[key].Weight
	found.verdict, found.detail = judge(in, address.Desired.Checks[key])
	if why, unready := address.Desired.Unready[key]; unready {
		found.verdict, found.detail = health.Down, finding{reason: cmp.Or(why, "its pod is not ready")}
	}
	return found
}

// destinationsOf lists, by service and address, the destinations that a plan
// knows, so that the same one is named first each time.
func destinationsOf(desired plan.Desired) []netstate.DestinationKey {
	keys := slices.AppendSeq(make([]netstate.DestinationKey, 0, len(desired.Servers)), maps.Keys(desired.Servers))
	for key := range desired.State.Destinations {
		if _, known := desired.Servers[key]; !known {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b netstate.DestinationKey) int {
		return cmp.Or(a.Service.Key.Compare(b.Service.Key), cmp.Compare(a.Service.Port, b.Service.Port),
			cmp.Compare(a.Service.Protocol, b.Service.Protocol), a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
	})
	return keys
}

// place is where a real server appears, in every service of the VirtualServer
// together.
type place struct {
	// written says that the spec has its address, planned that a plan knows it.
	written, planned bool
	pod              string
	weight           uint32
	state            v1alpha1.RealServerState
	why              string
	// leftOut is why it is left out of a service: what is to come is told only if
	// nothing else is wrong.
	leftOut Failure
	// verdict and detail are the worst of the services that it is meant for.
	verdict health.Status
	detail  finding
	// meant counts these services, served those which give it new connections.
	meant, served int
	// instead is the sorry server that has its new connections; not valid if none.
	instead netip.Addr
	// draining is since when it is on its way out; zero if it is not.
	draining time.Time
}

// add puts in how a destination of the real server was found.
func (p *place) add(found standing, t *tally) {
	p.planned = true
	p.want(found.server)
	if reason := found.leftOut(); reason.is() && (!p.leftOut.is() || isToCome(p.leftOut) && !isToCome(reason)) {
		p.leftOut = reason
	}
	if !found.meant {
		return
	}
	p.worsen(found.verdict, found.detail)
	p.meant++
	if found.weight > 0 {
		p.served++
	} else if found.verdict == health.Up && found.wanted() && t.sorryAnswers() {
		p.instead = t.sorry
	}
}

// isToCome says whether a server that is left out will be there by itself.
func isToCome(leftOut Failure) bool { return leftOut.Reason == v1alpha1.ReasonNotPrepared }

// want puts in what is wanted of the real server. What one service still wants
// of it counts, others may have lost it already.
func (p *place) want(server plan.Server) {
	p.pod = cmp.Or(p.pod, server.Pod)
	p.weight = max(p.weight, server.Weight)
	if p.state == "" || withdrawal(server.State) < withdrawal(p.state) {
		p.state, p.why = server.State, server.Why
	}
}

// withdrawal orders what is wanted of a real server by how far it takes it out.
func withdrawal(state v1alpha1.RealServerState) int {
	switch state {
	case v1alpha1.RealServerDisabled:
		return 2
	case v1alpha1.RealServerDrained:
		return 1
	default:
		return 0
	}
}

// worsen makes one verdict of all services that the real server is meant for.
func (p *place) worsen(verdict health.Status, detail finding) {
	switch {
	case p.meant == 0,
		verdict == health.Down && p.verdict != health.Down,
		verdict == health.Unknown && p.verdict == health.Up:
		p.verdict, p.detail = verdict, detail
	case verdict == health.Up && p.verdict == health.Up && detail.since.After(p.detail.since):
		p.detail = detail
	}
}

// getsConnections says whether the real server gets new connections of every
// service that it is meant for.
func (p *place) getsConnections() bool {
	return p.meant > 0 && p.served == p.meant && !p.leftOut.is()
}

// isLeaving says whether the real server is on its way out for good: the spec
// does not name it, and it is in no plan any more, its pod is being deleted or
// its endpoint goes.
func (p *place) isLeaving() bool {
	return !p.written && (!p.planned || p.state == v1alpha1.RealServerDisabled)
}

// find says how the real server is. What is wrong with it comes before what the
// user wants of it, since that is what one must know before relying on it.
func (p *place) find() finding {
	switch {
	case !p.planned && !p.written:
		return finding{state: v1alpha1.ObservedDraining, since: p.draining}
	case p.state == v1alpha1.RealServerDisabled && !p.draining.IsZero():
		return finding{v1alpha1.ObservedDraining, cmp.Or(p.why, "disabled by the spec"), p.draining}
	case p.state == v1alpha1.RealServerDisabled:
		return finding{state: v1alpha1.ObservedDisabled, reason: cmp.Or(p.why, "disabled by the spec")}
	case p.leftOut.is() && !isToCome(p.leftOut):
		return finding{state: v1alpha1.ObservedDown, reason: p.leftOut.String()}
	case p.meant > 0 && p.verdict == health.Down:
		return finding{v1alpha1.ObservedDown, p.detail.reason, p.detail.since}
	case p.leftOut.is():
		return finding{state: v1alpha1.ObservedUnknown, reason: p.leftOut.String()}
	case p.state == v1alpha1.RealServerDrained:
		return finding{state: v1alpha1.ObservedDraining, reason: cmp.Or(p.why, "drained by the spec")}
	case p.weight == 0:
		return finding{state: v1alpha1.ObservedDraining, reason: "its weight is 0"}
	case p.meant == 0:
		return finding{state: v1alpha1.ObservedUnknown, reason: "not programmed yet"}
	case p.verdict == health.Unknown:
		return finding{v1alpha1.ObservedUnknown, p.detail.reason, p.detail.since}
	case p.instead.IsValid():
		return finding{state: v1alpha1.ObservedDraining, reason: fmt.Sprintf("the quorum is lost: the sorry server %s answers", p.instead)}
	default:
		return finding{v1alpha1.ObservedUp, p.why, p.detail.since} // a note, as of an annotation that nobody can read
	}
}

// String returns the reason and the message, as a real server's reason in the
// status.
func (f Failure) String() string {
	if f.Message == "" {
		return f.Reason
	}
	return f.Reason + ": " + f.Message
}

// judge makes one verdict of the checks of a destination, and names the check
// that decided.
func judge(in Outcome, checks []plan.Check) (health.Status, finding) {
	worst, detail := health.Up, finding{}
	for _, check := range checks {
		var found health.Report
		if in.Report != nil {
			found = in.Report(check.Probe)
		}
		what := checkName(check)
		switch found.Status {
		case health.Down:
			reason := what + " fails"
			if found.LastError != "" {
				reason = what + ": " + found.LastError
			}
			return health.Down, finding{reason: reason, since: found.Since}
		case health.Unknown:
			if worst == health.Up {
				worst, detail = health.Unknown, finding{reason: what + " has no verdict yet", since: found.Since}
			}
		case health.Up:
			if worst == health.Up && found.Since.After(detail.since) {
				detail.since = found.Since
			}
		}
	}
	return worst, detail
}

// checkName names a check for people.
func checkName(check plan.Check) string {
	target := check.Probe.Target
	if target.Type == health.Node || target.Type == health.RemoteNode {
		return "the check of its node " + target.Addr.String()
	}
	if target.Type == health.VIP {
		return fmt.Sprintf("check %q of %s by direct routing", check.Name, netip.AddrPortFrom(target.Addr, target.Port))
	}
	if target.Type.AsksHost() {
		return fmt.Sprintf("%s check %q", target.Type, check.Name)
	}
	return fmt.Sprintf("%s check %q of port %d", target.Type, check.Name, target.Port)
}
