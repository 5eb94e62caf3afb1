package conditions

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// EjectedReason returns the reason of a real server that passive failure detection has ejected.
func EjectedReason(cause string) string {
	return "ejected: new connections and a probe failed: " + cause
}

// EjectedHosts returns the hosts with direct routing that get no connections because they are ejected.
func EjectedHosts(servers []telemetry.Server) []telemetry.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s telemetry.Server) bool {
		isHost := s.Method == netstate.DR.String() && s.Pod == ""
		return !isHost || !s.Ejected
	})
}

// serversEjected returns one event for the newly ejected servers, if there are any. A silent node affects every
// VirtualServer at once, and RealServersDown reports it, so it causes no second event.
func serversEjected(old, desired v1alpha1.VirtualServerStatus) []Event {
	var messages []string
	down := downIn(desired)
	for i, label := range labels(down) {
		before := slices.IndexFunc(old.RealServers, sameServer(down[i]))
		if down[i].Cause == v1alpha1.CauseEjected && (before < 0 || old.RealServers[before].Cause != v1alpha1.CauseEjected) {
			messages = append(messages, label+" is "+down[i].Reason)
		}
	}
	if len(messages) == 0 {
		return nil
	}
	return []Event{{Warning, EventRealServerEjected, abbreviate.Text(firstFew(messages), maxNoteLength)}}
}
