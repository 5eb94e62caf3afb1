package ipam

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Severity determines how a Problem is reported.
type Severity int

const (
	// Failure makes the Service's condition False and causes a Warning event.
	Failure Severity = iota
	// Warning causes a Warning event. The Service works.
	Warning
	// Notice appears only in the condition's message.
	Notice
)

// Problem is a part of a Service's request that is not satisfied.
type Problem struct {
	// Family is set if the Service lacks the address that it needs in that family.
	Family          Family
	Reason, Message string
	Severity        Severity
}

// The reasons of problems.
const (
	// ReasonRangeExhausted means that the range has no free address, or other hosts answer for the remaining ones.
	//   - Service AddressReady (False)
	ReasonRangeExhausted = "RangeExhausted"
	// ReasonRangeUnreachable means that no node is on the address's network.
	//   - Service AddressReady (False)
	ReasonRangeUnreachable = "RangeUnreachable"
	// ReasonNoRange means that no range matches the namespace, the requested name or the address family.
	//   - Service AddressReady (False)
	ReasonNoRange = "NoRange"
	// ReasonAddressInUse means that another Service holds the address, or it is reserved for a deleted one.
	//   - Service AddressReady (False)
	ReasonAddressInUse = "AddressInUse"
	// ReasonAddressNotAllowed means that the address is invalid, is in no range for this Service, or belongs to a node, gateway or
	// VirtualServer.
	//   - Service AddressReady (False)
	ReasonAddressNotAllowed = "AddressNotAllowed"
	// ReasonPortInUse means that another Service has one of the ports on the shared address.
	//   - Service AddressReady (False)
	ReasonPortInUse = "PortInUse"
	// ReasonAnotherLoadBalancer means that another controller assigns, or assigned, addresses to
	// the Service.
	//   - Service AddressReady (False)
	ReasonAnotherLoadBalancer = "AnotherLoadBalancer"
	// ReasonNotShared means that Services with one sharing key have different addresses.
	//   - Event (Service)
	ReasonNotShared = "NotShared"
	// ReasonRequestIgnored means that an annotation or another part of the request has no effect.
	//   - Event (Service)
	ReasonRequestIgnored = "RequestIgnored"
	// ReasonTooManyRequests means that the namespace has thousands of pending Services. They exceed its share of the allocator's
	// work.
	//   - Service AddressReady (False)
	ReasonTooManyRequests = "TooManyRequests"
)

// interfaceHint is the remedy for ReasonRangeUnreachable. It names the chart value, because an edit of
// the chart's pool conflicts with the next upgrade.
const interfaceHint = "; if a router forwards that network to the nodes, set the pool's interface (the chart value pool.interface)"

// rangeHint is the remedy for a lack of addresses. It is not an order, because it also ends notices about Services that work.
const rangeHint = "; to add addresses, change the chart value range or pool.allow"

func problemf(reason, format string, args ...any) Problem {
	return Problem{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// refusal explains why a Service does not get an address that it requests.
func (a Allocator) refusal(s *Service, addr netip.Addr) Problem {
	// No range can make a reserved address usable, so that cause comes first. An address in the Service's status is an
	// exception, because another load balancer may have added it to a node, and will remove it.
	if what := a.Reserved(addr); what != "" && (!slices.Contains(s.Current, addr) || a.replaceable(addr)) {
		return problemf(ReasonAddressNotAllowed, "%s is %s; request another address", addr, what)
	}
	claim := a.Claims[addr]
	switch a.obstacle(s, addr, claim) {
	case notAllowed:
		return problemf(ReasonAddressNotAllowed, "no DirectorPool offers %s to this Service in namespace %s; request another address, "+
			"or add this one to the chart value range or pool.allow", addr, s.Service.Namespace)
	case reservedAddress:
		return problemf(ReasonAddressNotAllowed, "%s is %s", addr, a.Reserved(addr))
	case unreachable:
		return problemf(ReasonRangeUnreachable, "no node is on the network of %s%s", addr, interfaceHint)
	case usedByServer:
		if user, _ := a.userOf(s, addr, claim); user.Name.Namespace == s.Service.Namespace {
			return problemf(ReasonAddressNotAllowed, "%s is used by VirtualServer %s; request another address, or delete that VirtualServer",
				addr, user.Name)
		}
		return problemf(ReasonAddressNotAllowed, "%s is used by a VirtualServer of another namespace; request another address", addr)
	case reservedForAnother:
		return problemf(ReasonAddressInUse, "%s is reserved for a deleted Service of another namespace until %s; an administrator can delete its AddressClaim to release it",
			addr, a.reservedUntil(s, addr, claim).UTC().Format(time.RFC3339))
	case notShared:
		return problemf(ReasonAddressInUse, "%s is used by %s; to share it, give all of its Services the annotation lvs-operator.io/share with the same key",
			addr, describeHolders(claim.Holders, s))
	case full:
		return problemf(ReasonAddressInUse, "%s is shared by %d Services, which is the limit; request another address", addr, maxHolders)
	case allPortsInUse, somePortsInUse:
		return problemf(ReasonAddressInUse, "%s", a.portProblem(s, addr, claim.availablePorts(s, a.Now)).Message)
	default:
		return problemf(ReasonAddressInUse, "%s is allocated to another Service, whose request has priority", addr)
	}
}

// portProblem explains the first port of a Service that is not among those that it has on an address.
func (a Allocator) portProblem(s *Service, addr netip.Addr, has []Port) Problem {
	claim := a.Claims[addr]
	for _, port := range s.Ports {
		if hasPort(has, port) {
			continue
		}
		if i := slices.IndexFunc(claim.Holders, func(h Holder) bool { return hasPort(h.Ports, port) }); i >= 0 {
			return problemf(ReasonPortInUse, "%s on %s is used by %s; use another port or address",
				port, addr, describeHolders(claim.Holders[i:i+1], s))
		}
		if slices.ContainsFunc(claim.HeldFor, func(f Former) bool { return hasPort(f.Ports, port) && a.Now.Sub(f.Until) < GracePeriod }) {
			return problemf(ReasonPortInUse, "%s on %s is reserved for a deleted Service, for up to %.0f minutes", port, addr, GracePeriod.Minutes())
		}
	}
	return problemf(ReasonPortInUse, "the Services on %s would have more than %d ports together; request another address",
		addr, maxAddressPorts)
}

// describeHolders lists the other holders of an address. It names only those in the namespace of s.
func describeHolders(holders []Holder, s *Service) string {
	var names []string
	for _, h := range holders {
		if h.Service.Namespace != s.Service.Namespace {
			names = append(names, "a Service of another namespace")
		} else if h.Service != s.Service {
			names = append(names, h.Service.String())
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// shortage explains why the ranges of a Service have no address of a family for it.
func shortage(s *Service, family Family, supplies []*supply) Problem {
	var exhausted, unreached []string
	hint := ""
	for _, from := range supplies {
		name := fmt.Sprintf("range %s of DirectorPool %s", from.source.Name, from.source.Pool)
		if from.reachable {
			exhausted = append(exhausted, name)
		}
		if from.unreachable.IsValid() {
			unreached = append(unreached, fmt.Sprintf("%s, which is in %s", from.unreachable, name))
		}
		if len(from.reserved) > 0 {
			hint = "; addresses of recently deleted Services are reserved for their namespaces"
		}
	}
	if i := slices.IndexFunc(supplies, func(from *supply) bool { return from.unusable != "" }); i >= 0 {
		hint += "; " + supplies[i].unusable
	}
	if i := slices.IndexFunc(supplies, func(from *supply) bool { return from.occupied.IsValid() }); i >= 0 {
		hint += fmt.Sprintf("; %s is answered by another host", supplies[i].occupied)
	}
	switch {
	case len(exhausted) > 0 && len(unreached) > 0:
		hint += "; no node is on the network of " + strings.Join(unreached, ", ") + interfaceHint
		fallthrough
	case len(exhausted) > 0:
		return problemf(ReasonRangeExhausted, "no address is free in %s%s%s", strings.Join(exhausted, ", "), hint, rangeHint)
	case len(unreached) > 0:
		return problemf(ReasonRangeUnreachable, "no node is on the network of %s%s", strings.Join(unreached, ", "), interfaceHint)
	case len(supplies) > 0:
		return problemf(ReasonNoRange, "no range that this Service may use has IPv%d addresses%s", family, rangeHint)
	case s.Range != "":
		return problemf(ReasonNoRange, "no DirectorPool has a range named %.253s for this Service in namespace %s: give a range that name, or remove the annotation",
			s.Range, s.Service.Namespace)
	default:
		return problemf(ReasonNoRange, "no DirectorPool has an Automatic range for this Service in namespace %s, "+
			"and the Service requests no address or range; "+
			"request one, or set the chart value range", s.Service.Namespace)
	}
}

// review returns the parts of a request that an assigned address does not satisfy.
func (a Allocator) review(s *Service, addr netip.Addr, holder Holder) []Problem {
	if s.Frozen {
		return nil
	}
	problems := slices.Concat(a.replacement(s, addr), a.retention(s, addr))
	if len(holder.Ports) < len(s.Ports) {
		problems = append(problems, a.portProblem(s, addr, holder.Ports))
	}
	if s.Range != "" && holder.Range != s.Range && (s.requests(addr) || a.mayKeep(s, addr)) {
		problem := problemf(ReasonNoRange, "the Service requests the range %.253s, but no range of that name has its address %s; "+
			"correct or remove the annotation",
			s.Range, addr)
		problem.Severity = Warning
		problems = append(problems, problem)
	}
	if peer, at := a.separatedFrom(s, addr); peer != nil {
		problems = append(problems, separation(s, addr, peer, at))
	}
	return problems
}

// separation explains why a Service does not share an address with another that has its key. That
// is only a warning, because both Services work.
func separation(s *Service, addr netip.Addr, peer *Service, at netip.Addr) Problem {
	problem := problemf(ReasonNotShared, "the Service has %s, but %s with the same sharing key has %s", addr, describeHolders([]Holder{peer.Holder}, s), at)
	problem.Severity = Warning
	if port := commonPort(s.Ports, peer.Ports); port != "" {
		problem.Message += fmt.Sprintf(": both use %s, so change that port, or remove the key", port)
		return problem
	}
	problem.Message += ": an assigned address does not move, so request the same address for both"
	return problem
}

// relaxMissingFamily lowers the severity of a missing family for a Service that needs only one address and has one.
// A family stays required if the Service requests an address of it, or waits for one in its status.
func (a Allocator) relaxMissingFamily(s *Service, desired []netip.Addr, problems []Problem) {
	if !s.OneFamilySuffices || len(desired) == 0 {
		return
	}
	for i, problem := range problems {
		required := s.pinned(problem.Family) || len(a.awaited(s, problem.Family)) > 0
		if problem.Family == 0 || required || len(ofFamily(desired, problem.Family)) > 0 {
			continue
		}
		problems[i].Severity = max(problem.Severity, Warning)
		if problem.Reason == ReasonNoRange {
			problems[i].Severity = Notice
		}
	}
}
