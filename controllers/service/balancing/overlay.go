package balancing

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// declaredIn returns the fields of a VirtualServer that have their values from its Service.
func declaredIn(vs *v1alpha1.VirtualServer) []string {
	return strings.Split(vs.Annotations[v1alpha1.AnnotationDeclaredFields], ",")
}

// HasScheduler reports whether a VirtualServer has its scheduler from its Service.
func HasScheduler(vs *v1alpha1.VirtualServer) bool {
	return slices.Contains(declaredIn(vs), fieldScheduler)
}

// settingsIn returns the current values of the fields that a VirtualServer has from its Service.
func settingsIn(vs *v1alpha1.VirtualServer) (settings, error) {
	spec, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&vs.Spec)
	if err != nil {
		return nil, fmt.Errorf("encoding VirtualServer %s/%s: %w", vs.Namespace, vs.Name, err)
	}
	s := settings{}
	for _, field := range settings(spec).fields() {
		if slices.Contains(declaredIn(vs), field) {
			s[field] = spec[field]
		}
	}
	return s, nil
}

// overlay returns a copy of vs with the settings. Fields that were declared before get their values from
// defaults, and all other fields stay.
func overlay(vs *v1alpha1.VirtualServer, defaults *v1alpha1.VirtualServerSpec, s settings) (*unstructured.Unstructured, error) {
	changed := vs.DeepCopy()
	changed.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("VirtualServer"))
	for _, field := range declaredIn(vs) {
		reset(&changed.Spec, defaults, field)
	}
	if s.has(fieldDeniedSources) {
		changed.Spec.DeniedSources = deniedFor(vs, s)
	}
	if scheduler, declared := s[fieldScheduler].(string); declared {
		changed.Spec.SchedulerFlags = flagsFor(v1alpha1.Scheduler(scheduler), vs, defaults)
	} else if HasScheduler(vs) {
		changed.Spec.SchedulerFlags = flagsFor(defaults.Scheduler, vs, defaults)
	}
	delete(changed.Annotations, v1alpha1.AnnotationDeclaredFields)
	if len(s) > 0 {
		metav1.SetMetaDataAnnotation(&changed.ObjectMeta, v1alpha1.AnnotationDeclaredFields, strings.Join(s.fields(), ","))
	}
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(changed)
	if err != nil {
		return nil, fmt.Errorf("encoding VirtualServer %s/%s: %w", vs.Namespace, vs.Name, err)
	}
	for field, value := range s {
		if field == fieldDeniedSources {
			continue
		}
		if err := unstructured.SetNestedField(object, value, "spec", field); err != nil {
			return nil, fmt.Errorf("setting %s in VirtualServer %s/%s: %w", field, vs.Namespace, vs.Name, err)
		}
	}
	return &unstructured.Unstructured{Object: object}, nil
}

// reset gives a field that was declared its default. flagsFor handles schedulerFlags.
func reset(spec, defaults *v1alpha1.VirtualServerSpec, field string) {
	switch field {
	case fieldScheduler:
		spec.Scheduler = defaults.Scheduler
	case fieldHealthChecks:
		spec.HealthChecks = nil
	case fieldPassiveDetection:
		spec.PassiveDetection = ""
	case fieldQuorum:
		spec.Quorum = nil
	case fieldDrain:
		spec.Drain = nil
	case fieldSlowStart:
		spec.SlowStart = nil
	case fieldConnectionLimit:
		spec.ConnectionLimit = nil
	case fieldDeniedSources:
		spec.DeniedSources = nil
	case fieldFlowCache:
		spec.FlowCache = ""
	case fieldWhenAllFail:
		spec.WhenAllFail = defaults.WhenAllFail
	case fieldOnFailure:
		spec.OnFailure = defaults.OnFailure
	case fieldOnNodeFailure:
		spec.OnNodeFailure = defaults.OnNodeFailure
	}
}

// flagsFor returns the flags for a scheduler if the Service declares none. A user's edit stays if the
// scheduler accepts flags. The manager's default flags apply only to its default scheduler.
func flagsFor(scheduler v1alpha1.Scheduler, vs *v1alpha1.VirtualServer, defaults *v1alpha1.VirtualServerSpec) []v1alpha1.SchedulerFlag {
	flags := vs.Spec.SchedulerFlags
	isDefault := vs.Spec.Scheduler == defaults.Scheduler && slices.Equal(flags, defaults.SchedulerFlags)
	edited := len(flags) > 0 && !isDefault && !slices.Contains(declaredIn(vs), fieldSchedulerFlags)
	switch {
	case edited && (scheduler == v1alpha1.SchedulerSourceHashing || scheduler == v1alpha1.SchedulerMaglevHashing):
		return flags
	case scheduler == defaults.Scheduler:
		return defaults.SchedulerFlags
	default:
		return nil
	}
}
