// Package adminstate combines the states that a spec and annotations request for one real server. The strictest wins.
package adminstate

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Requests collects the requests for one real server.
type Requests struct {
	State v1alpha1.RealServerState
	// origins name the settings that request State.
	origins []string
	// notes report invalid annotations.
	notes []string
}

// New returns the Requests of an enabled server.
func New() Requests { return Requests{State: v1alpha1.RealServerEnabled} }

// Add records that origin requests a state.
func (r *Requests) Add(state v1alpha1.RealServerState, origin string) {
	switch stricter := parsed.Strictness(state) - parsed.Strictness(r.State); {
	case state == v1alpha1.RealServerEnabled || stricter < 0:
	case stricter == 0:
		r.origins = append(r.origins, origin)
	default:
		r.State = state
		r.origins = []string{origin}
	}
}

// AddDrained applies the VirtualServer's drained-servers annotation to the server at addr.
func (r *Requests) AddDrained(addr netip.Addr, d *parsed.DrainedServers) {
	if _, drained := d.Addresses[addr]; drained {
		r.Add(v1alpha1.RealServerDrained, "an annotation on the VirtualServer")
	}
	if d.Note != "" {
		r.notes = append(r.notes, d.Note)
	}
}

// AddNode applies the state annotation of the server's node. An invalid value is only reported, because it would
// otherwise exclude all pods of the node.
func (r *Requests) AddNode(node, annotation string) {
	state := v1alpha1.RealServerState(annotation)
	if !parsed.IsState(state) {
		r.notes = append(r.notes, fmt.Sprintf("annotation %s on node %s is %.40q and is ignored; it must be Enabled, Drained or Disabled",
			v1alpha1.AnnotationState, node, annotation))
		return
	}
	r.Add(state, "an annotation on node "+node)
}

// Why returns the origins and notes, such as "drained by an annotation on node web-3".
func (r *Requests) Why() string {
	sentences := r.notes
	if r.State != v1alpha1.RealServerEnabled {
		sentences = append([]string{strings.ToLower(string(r.State)) + " by " + strings.Join(r.origins, " and ")}, r.notes...)
	}
	return strings.Join(sentences, "; ")
}
