package podegress

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// A silence counts from minAttempts unanswered connections, in minSamples samples.
	minAttempts, minSamples = 3, 2
	// manyServers are unlikely to be down together.
	manyServers = 5
)

// silence describes the unanswered TCP connections since the last answered one. A switch that rejects the VIP as a
// source causes it, but so does a dead server.
type silence struct {
	attempts, samples int
	// servers has at most manyServers.
	servers []netip.Addr
	// connected means that the node has older connections with answers, so the network has accepted its source.
	connected bool
}

// record counts only the connections that are new in a sample. An old one says nothing about the path today.
func (s *silence) record(before, now netstate.EgressUsage) {
	attempts, pending := 0, false
	s.connected = false
	for c := range now.Connections {
		s.connected = s.connected || c.Answered
		pending = pending || !c.Answered
		if _, old := before.Connections[c]; old {
			continue
		}
		if c.Answered {
			*s = silence{}
			return
		}
		attempts++
		if len(s.servers) < manyServers && !slices.Contains(s.servers, c.Server.Addr()) {
			s.servers = append(s.servers, c.Server.Addr())
		}
	}
	s.attempts += attempts
	s.samples += min(attempts, 1)
	if !pending {
		*s = silence{}
	}
}

func (s *silence) problem(vip netip.Addr) (reason, message string) {
	switch {
	case s.attempts < minAttempts || s.samples < minSamples:
		return "", ""
	case len(s.servers) < manyServers, s.connected:
		return v1alpha1.ReasonServersSilent, fmt.Sprintf(
			"%s answers no new TCP connection from %s; it is down, or a switch or firewall rejects this source", s.servers[0], vip)
	default:
		return v1alpha1.ReasonNoReply, fmt.Sprintf(
			"no recent TCP connection from %s was answered; check the servers, and that switches and firewalls accept this source", vip)
	}
}
