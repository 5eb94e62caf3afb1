package plan

import (
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// adminState combines the states that the spec and annotations request. The strictest wins.
type adminState struct {
	state v1alpha1.RealServerState
	// origins name the settings that request state.
	origins []string
	// notes report invalid annotations.
	notes []string
}

func newAdminState() adminState { return adminState{state: v1alpha1.RealServerEnabled} }

// request records that origin requests a state.
func (s *adminState) request(state v1alpha1.RealServerState, origin string) {
	switch stricter := parsed.Strictness(state) - parsed.Strictness(s.state); {
	case state == v1alpha1.RealServerEnabled || stricter < 0:
	case stricter == 0:
		s.origins = append(s.origins, origin)
	default:
		s.state, s.origins = state, []string{origin}
	}
}

// why returns the origins and notes, such as "drained by an annotation on node web-3".
func (s *adminState) why() string {
	sentences := s.notes
	if s.state != v1alpha1.RealServerEnabled {
		sentences = append([]string{strings.ToLower(string(s.state)) + " by " + strings.Join(s.origins, " and ")}, s.notes...)
	}
	return strings.Join(sentences, "; ")
}

// applyDrained applies the VirtualServer's drained-servers annotation to the server at addr.
func (s *adminState) applyDrained(addr netip.Addr, d *parsed.DrainedServers) {
	if _, drained := d.Addresses[addr]; drained {
		s.request(v1alpha1.RealServerDrained, "an annotation on the VirtualServer")
	}
	if d.Note != "" {
		s.notes = append(s.notes, d.Note)
	}
}
