package neighbor

import (
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// maxUnanswered is the number of consecutive unanswered requests after which a host counts as silent.
const maxUnanswered = 3

// Presence is what continuous probes show about a host.
type Presence int

const (
	// Unknown means that the host has neither replied nor been silent for long enough. A host behind a
	// router stays unknown unless it replies.
	Unknown Presence = iota
	// Alive means that it answers echo requests, which only the host itself can do.
	Alive
	// Resolved means that its address resolves, and that it has never answered an echo request. A switch
	// may be answering for it.
	Resolved
	// Unresponsive means that it no longer answers echo requests, although its address resolves or is behind
	// a router. It is dead, or has a new firewall rule.
	Unresponsive
	// Absent means that nothing answers for its address.
	Absent
)

// series is the history of one kind of request.
type series struct {
	answered bool
	// unanswered counts the requests since the last reply.
	unanswered int
}

func (s series) silent() bool { return s.unanswered >= maxUnanswered }

// host is the state of a monitored host. Its times are by the Prober's clock.
type host struct {
	presence Presence
	// mac is the source of the last ARP or NDP reply, or zero.
	mac ethernet.MAC
	// any covers all requests, and echo only echo requests.
	any, echo series
	// The host is monitored until expires, and at fastInterval until fastUntil.
	expires, fastUntil time.Duration
	nextProbe          time.Duration
}

// conclude returns the presence once the replies to all requests have had time to arrive.
func (h *host) conclude() Presence {
	switch {
	case h.any.silent():
		return Absent
	case h.echo.answered && h.echo.silent():
		return Unresponsive
	case !h.any.answered:
		return Unknown
	case h.echo.answered:
		return Alive
	default:
		return Resolved
	}
}

// forget discards what depends on the link. Missing replies mean nothing while no request can be sent.
func (h *host) forget() {
	h.mac = ethernet.MAC{}
	h.any = series{}
	h.echo.unanswered = 0
}

// probe sends the next requests. An echo request replaces ARP while it is answered, because switches
// limit the rate of ARP. counts is false if a missing reply must not count against the host.
func (h *host) probe(s *session, pinger Pinger, addr netip.Addr, onLink, counts bool) {
	index := 0
	if onLink {
		index = s.link.Index
	}
	echoed := h.echo.answered && h.echo.unanswered == 0
	pinged := pinger != nil && pinger.Send(addr, index) == nil
	if pinged && counts {
		h.echo.unanswered++
	}
	if !onLink {
		return
	}
	mac := h.mac
	if h.any.unanswered >= maxUnanswered-1 {
		mac = ethernet.MAC{} // Broadcast, in case the host was replaced.
	}
	sent := pinged && echoed || s.request(addr, mac) == nil
	if sent && counts {
		h.any.unanswered++
	}
}
