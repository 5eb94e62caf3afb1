package conditions

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

const (
	// maxRealServers is the API's limit for status.realServers.
	maxRealServers = 64
	// maxReasonLength is the API's limit for a real server's reason.
	maxReasonLength = 256

	textNotSelected = "no longer selected"
)

// entry is a real server with its observed state.
type entry struct {
	id       netip.AddrPort
	server   *serverState
	observed observation
}

// observation is the observed state of a real server.
type observation struct {
	state  v1alpha1.ObservedState
	reason string
	// since is zero if only the previous status can supply it.
	since time.Time
}

// listServers returns the planned and draining real servers. For a rejected VirtualServer it only
// counts those in the spec.
func listServers(in Outcome, s survey) ([]entry, v1alpha1.RealServerCounts) {
	if in.Rejection != nil {
		return nil, v1alpha1.RealServerCounts{Total: int32(min(len(in.VirtualServer.Spec.RealServers), 1<<16))}
	}
	var entries []entry
	for id, server := range s.servers {
		entries = append(entries, entry{id, server, server.observe()})
	}
	return entries, count(entries)
}

// count counts a dual-stack pod once. It is ready if both addresses get connections, and draining
// if either is.
func count(entries []entry) v1alpha1.RealServerCounts {
	type server struct {
		staying, draining, lacking bool
		weight                     uint32
	}
	servers := make(map[string]server, len(entries))
	for _, e := range entries {
		name := cmp.Or(e.server.pod, e.id.String())
		s := servers[name]
		s.staying = s.staying || !e.server.isLeaving()
		s.draining = s.draining || e.observed.state == v1alpha1.ObservedDraining
		s.lacking = s.lacking || !e.server.getsConnections()
		s.weight = max(s.weight, e.server.weight)
		servers[name] = s
	}
	var counts v1alpha1.RealServerCounts
	for _, s := range servers {
		if s.staying {
			counts.Total++
		}
		if s.draining {
			counts.Draining++
		}
		if !s.lacking {
			counts.Ready++
			counts.ReadyWeight += int32(s.weight)
		}
	}
	return counts
}

// worstServers returns as many servers as fit in the status, sorted by severity and then by address.
func worstServers(in Outcome, entries []entry) []v1alpha1.RealServerStatus {
	slices.SortFunc(entries, func(a, b entry) int {
		return cmp.Or(cmp.Compare(severity(a.observed.state), severity(b.observed.state)), a.id.Compare(b.id))
	})
	before := make(map[netip.AddrPort]*v1alpha1.RealServerStatus, len(in.VirtualServer.Status.RealServers))
	for i := range in.VirtualServer.Status.RealServers {
		server := &in.VirtualServer.Status.RealServers[i]
		if addr, err := netip.ParseAddr(server.Address); err == nil {
			before[netip.AddrPortFrom(addr, uint16(server.Port))] = server
		}
	}
	var shown []v1alpha1.RealServerStatus
	for _, e := range entries[:min(len(entries), maxRealServers)] {
		shown = append(shown, e.status(in, before[e.id]))
	}
	return shown
}

// status converts the entry to its API form. It takes from the previous status what a new active
// director cannot know: the start of an unchanged state, and the pod of a server that has left the
// plan.
func (e entry) status(in Outcome, before *v1alpha1.RealServerStatus) v1alpha1.RealServerStatus {
	status := v1alpha1.RealServerStatus{
		Address: e.id.Addr().String(), Port: int32(e.id.Port()), Weight: int32(e.server.weight), Pod: e.server.pod,
		State: e.observed.state, Reason: abbreviate.Text(e.observed.reason, maxReasonLength), Since: seconds(in.Now),
	}
	if e.server.cause == plan.Ejected && status.State == v1alpha1.ObservedDown {
		status.Cause = v1alpha1.CauseEjected
	}
	if !e.observed.since.IsZero() {
		status.Since = seconds(e.observed.since)
	}
	known := e.server.planned || e.server.listed
	if !known {
		status.Reason = removalReason(in)
	}
	if before == nil {
		return status
	}
	if before.State == status.State && !before.Since.IsZero() {
		status.Since = metav1.NewTime(before.Since.Time)
	}
	if !known {
		status.Pod = before.Pod
	}
	return status
}

// removalReason is the reason for a draining server that has left the plan.
func removalReason(in Outcome) string {
	if spec := &in.VirtualServer.Spec; spec.PodSelector == nil && spec.ServiceName == "" && spec.NodeSelector == nil {
		return "removed from the spec"
	}
	return textNotSelected
}

// severity orders states, worst first.
func severity(state v1alpha1.ObservedState) int {
	return slices.Index([]v1alpha1.ObservedState{
		v1alpha1.ObservedDown, v1alpha1.ObservedUnknown, v1alpha1.ObservedDraining,
		v1alpha1.ObservedDisabled, v1alpha1.ObservedUp,
	}, state)
}

// activeServer returns the chosen server of a floating address. While there is none, the last one stays.
func activeServer(vs *v1alpha1.VirtualServer, vip netip.Addr, address *Address) string {
	if vs.Spec.Floating == nil {
		return ""
	}
	if active := address.Desired.ActiveServer(nameOf(vs), address.State, address.Decisions); active.IsValid() {
		return active.String()
	}
	return byAddress(vs.Status.Addresses)[vip.String()].ActiveServer
}
