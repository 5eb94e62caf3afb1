package conditions

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const ejectedPrefix = "ejected: new connections and a probe failed: "

// EjectedReason returns the reason of a real server that passive failure detection has ejected.
func EjectedReason(cause string) string { return ejectedPrefix + cause }

// reasonOfEjection omits the prefix for a silent node, whose servers may have had no connections. Such a node
// affects every VirtualServer at once, and RealServersDown reports it, so it causes no second event.
func reasonOfEjection(e ejection.Ejection) string {
	if e.OfNode {
		return e.Cause
	}
	return EjectedReason(e.Cause)
}

func isEjected(server v1alpha1.RealServerStatus) bool {
	return strings.HasPrefix(server.Reason, ejectedPrefix)
}

// EjectedHosts returns the hosts with direct routing that get no connections because they are ejected.
func EjectedHosts(servers []telemetry.Server) []telemetry.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s telemetry.Server) bool {
		isHost := s.Method == netstate.DR.String() && s.Pod == ""
		return !isHost || s.Weight > 0 || !strings.HasPrefix(s.Reason, ejectedPrefix)
	})
}

// serversEjected returns one event for the newly ejected servers, if there are any.
func serversEjected(old, desired v1alpha1.VirtualServerStatus) []Event {
	var messages []string
	down := downIn(desired)
	for i, label := range labels(down) {
		before := slices.IndexFunc(old.RealServers, sameServer(down[i]))
		if isEjected(down[i]) && (before < 0 || !isEjected(old.RealServers[before])) {
			messages = append(messages, label+" is "+down[i].Reason)
		}
	}
	if len(messages) == 0 {
		return nil
	}
	return []Event{{Warning, EventRealServerEjected, abbreviate.Text(firstFew(messages), maxNoteLength)}}
}
