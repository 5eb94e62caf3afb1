// Package internalclients decides, for the manager's --internal-clients=Auto, whether kube-proxy can handle the
// clients of a Service that are inside the cluster. Start with Decide.
package internalclients

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Mode is a value of --internal-clients. It is not the API's type, because no VirtualServer may have Auto.
type Mode string

// Values of Mode. The zero value means Directors.
const (
	Directors    Mode = "Directors"
	ClusterProxy Mode = "ClusterProxy"
	Auto         Mode = "Auto"
)

// Valid reports whether the mode is one of the constants.
func (m Mode) Valid() bool { return m == Directors || m == ClusterProxy || m == Auto }

// Annotation on a generated VirtualServer records why its pods need the directors. It outlasts those pods,
// because each change of the decision can end open connections.
const Annotation = "lvs-operator.io/needs-directors"

// Values of Annotation.
const (
	directRouting = "DirectRouting"
	weights       = "Weights"
)

// Decision is the result of Decide.
type Decision struct {
	// Proxy means that kube-proxy handles the internal clients.
	Proxy bool
	// Record is the value that Annotation must get, or empty.
	Record string
}

// Decide evaluates the stored VirtualServer of a Service, which has both declared and edited settings. Until it
// exists, vs is nil and the directors are chosen, so that its consecutive ports can become ranges.
func Decide(vs *v1alpha1.VirtualServer) Decision {
	if vs == nil || DirectorSetting(&vs.Spec) != "" || hasRanges(&vs.Spec) {
		return Decision{}
	}
	record := cmp.Or(vs.Annotations[Annotation], whyPodsNeedDirectors(vs))
	return Decision{Proxy: record == "", Record: record}
}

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
	reportsDR := status.Display != nil && slices.Contains(strings.Split(status.Display.Methods, ","), string(v1alpha1.ForwardingMethodDR))
	for _, server := range status.RealServers {
		switch {
		case server.Pod == "" || server.State != v1alpha1.ObservedUp:
		case reportsDR:
			// kube-proxy would divert external packets on a node's bridge, and the method Node can hide their source.
			return directRouting
		case server.Weight > 1:
			return weights
		}
	}
	return ""
}
