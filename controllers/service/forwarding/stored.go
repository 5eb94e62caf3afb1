package forwarding

import (
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Annotation on a generated VirtualServer records why its pods need the directors. It outlasts those pods,
// because each change of the decision can end open connections.
const Annotation = "lvs-operator.io/needs-directors"

// Values of Annotation.
const (
	directRouting = "DirectRouting"
	weights       = "Weights"
)

// DirectorSetting returns the name of a setting in a spec that kube-proxy lacks, or "". Persistence and drain are not
// among them: kube-proxy has session affinity, and keeps connections until their pod exits.
func DirectorSetting(spec *v1alpha1.VirtualServerSpec) string {
	for _, setting := range []struct {
		name string
		used bool
	}{
		{"healthChecks", len(spec.HealthChecks) > 0},
		{"passiveDetection", spec.PassiveDetection == v1alpha1.PassiveDetectionEnabled},
		{"onNodeFailure", spec.OnNodeFailure == v1alpha1.OnFailureRemove},
		{"realServers", len(spec.RealServers) > 0},
		{"podSelector", spec.PodSelector != nil},
		{"sorryServer", spec.SorryServer != nil},
		{"scheduler", !schedulesEvenly(spec)},
		{"slowStart", spec.SlowStart != nil},
		{"connectionLimit", spec.ConnectionLimit != nil},
		{"deniedSources", len(spec.DeniedSources) > 0},
		{"egress", spec.Egress != nil},
	} {
		if setting.used {
			return setting.name
		}
	}
	return ""
}

func hasRanges(spec *v1alpha1.VirtualServerSpec) bool {
	return slices.ContainsFunc(spec.Ports, func(p v1alpha1.Port) bool { return p.EndPort != 0 })
}

// schedulesEvenly reports whether the scheduler ignores load and client identity, as kube-proxy's random choice does.
func schedulesEvenly(spec *v1alpha1.VirtualServerSpec) bool {
	switch spec.Scheduler {
	case v1alpha1.SchedulerRoundRobin, v1alpha1.SchedulerWeightedRoundRobin:
		return true
	case v1alpha1.SchedulerMaglevHashing:
		return slices.Contains(spec.SchedulerFlags, v1alpha1.SchedulerFlagPort)
	default:
		return false
	}
}

// whyPodsNeedDirectors returns a value of Annotation, or "". It uses the status, because the manager may not read pods.
// Drained pods and the weight 0 do not count: a switch would end the connections that a drain must keep.
func whyPodsNeedDirectors(vs *v1alpha1.VirtualServer) string {
	status := &vs.Status
	if status.ObservedGeneration != vs.Generation {
		return "" // The status may list servers that an edit has removed.
	}
	for _, server := range status.RealServers {
		switch {
		case server.Pod == "" || server.State != v1alpha1.ObservedUp:
		case ReportsDirectRouting(vs):
			// kube-proxy would divert external packets on a node's bridge, and the method Node can hide their source.
			return directRouting
		case server.Weight > 1:
			return weights
		}
	}
	return ""
}

// ReportsDirectRouting reports whether the directors reach a real server with DR.
func ReportsDirectRouting(vs *v1alpha1.VirtualServer) bool {
	return slices.Contains(ReportedMethods(vs), string(v1alpha1.ForwardingMethodDR))
}

// ReportedMethods returns the forwarding methods in a status. Directors of 0.9.0 write only the column.
func ReportedMethods(vs *v1alpha1.VirtualServer) []string {
	if display := vs.Status.Display; len(vs.Status.ForwardingMethods) == 0 && display != nil && display.Methods != "" {
		return strings.Split(display.Methods, ",")
	}
	return vs.Status.ForwardingMethods
}
