package parsed

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// IsState reports whether state is a known real server state.
func IsState(state v1alpha1.RealServerState) bool { return Strictness(state) >= 0 }

// Strictness orders Enabled, Drained and Disabled. It returns -1 for an unknown state.
func Strictness(state v1alpha1.RealServerState) int {
	return slices.Index([]v1alpha1.RealServerState{v1alpha1.RealServerEnabled, v1alpha1.RealServerDrained, v1alpha1.RealServerDisabled}, state)
}

// DrainedServers is the parsed annotation v1alpha1.AnnotationDrainedServers.
type DrainedServers struct {
	Addresses map[netip.Addr]struct{}
	// Note describes the invalid entries, if any.
	Note string
}

// Drained parses the annotation of a VirtualServer. People type it during maintenance, so it accepts
// non-canonical addresses, and reports invalid entries in Note instead of rejecting the
// VirtualServer or ignoring the valid ones.
func Drained(vs *v1alpha1.VirtualServer) DrainedServers {
	text := vs.Annotations[v1alpha1.AnnotationDrainedServers]
	var drained DrainedServers
	invalid := 0
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		addr, err := netip.ParseAddr(part)
		if err != nil || addr.Zone() != "" {
			invalid++
			if invalid == 1 {
				drained.Note = fmt.Sprintf("annotation %s contains %.40q, which is not an IP address", v1alpha1.AnnotationDrainedServers, part)
			}
			continue
		}
		if drained.Addresses == nil {
			drained.Addresses = map[netip.Addr]struct{}{}
		}
		drained.Addresses[addr.Unmap()] = struct{}{}
	}
	if invalid > 1 {
		drained.Note += fmt.Sprintf(", and %d more", invalid-1)
	}
	return drained
}
