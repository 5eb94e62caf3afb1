package balancing

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Facts are the parts of the cluster that determine what a Service may declare.
type Facts struct {
	// NonPod is an endpoint of the Service that is not a pod in its namespace, or empty.
	NonPod string
	// HostNetwork is an endpoint of the Service that has a node's address, or empty.
	HostNetwork string
	// Targets are the Service's target ports. They are needed only with HostNetwork.
	Targets []Target
	// Unguarded is true for the pools that disable the guard.
	Unguarded map[string]bool
	// MissingModules has, for each pool, the sorted kernel modules that any of its directors lacks.
	MissingModules map[string][]string
}

// Target is a port on which the pods of a Service receive its traffic.
type Target struct {
	Port     intstr.IntOrString
	Protocol corev1.Protocol
}

// credentialHeaders are refused, because anyone who can read a Service can read its annotations.
var credentialHeaders = []string{"authorization", "proxy-authorization", "cookie"}

// permit applies the rules that the API server cannot: those of directors, which would reject the whole
// VirtualServer, and the limits of a Service's author. vs has the settings, with their defaults.
func (f *Facts) permit(vs *v1alpha1.VirtualServer, s settings) error {
	spec := &vs.Spec
	if s.has(fieldHealthChecks) {
		for i := range spec.HealthChecks {
			if err := f.permitCheck(spec, &spec.HealthChecks[i]); err != nil {
				return fmt.Errorf("healthChecks[%d]: %w", i, err)
			}
		}
	}
	accepted, err := parsed.Parse(vs)
	module := "ip_vs_" + string(spec.Scheduler)
	switch {
	case err != nil:
		return err
	case s.has(fieldConnectionLimit) && f.Unguarded[spec.DirectorPoolName]:
		return fmt.Errorf("connectionLimit requires the guard, which DirectorPool %s disables", spec.DirectorPoolName)
	case s.has(fieldDeniedSources) && len(spec.DeniedSources) > 0 && f.Unguarded[spec.DirectorPoolName]:
		return fmt.Errorf("deniedSources requires the guard, which DirectorPool %s disables", spec.DirectorPoolName)
	case s.has(fieldScheduler) && slices.Contains(f.MissingModules[spec.DirectorPoolName], module):
		return fmt.Errorf("scheduler: a director lacks the kernel module %s", module)
	case s.has(fieldScheduler) && accepted.ChoosesServers() && spec.ForwardingMethod != v1alpha1.ForwardingMethodDR:
		// Directors would exclude every pod that they reach through its node.
		return fmt.Errorf("scheduler: %s works only with direct routing, so it requires the annotation %s: DR",
			spec.Scheduler, v1alpha1.AnnotationForwardingMethod)
	default:
		return nil
	}
}

// permitCheck confines a check to the Service's own pods. The API server has already refused http.endpoint,
// because the VirtualServer has a serviceName, and checks never follow redirects.
func (f *Facts) permitCheck(spec *v1alpha1.VirtualServerSpec, check *v1alpha1.HealthCheck) error {
	const ownPods = "a Service's checks may reach only its own pods"
	if check.HTTP != nil {
		for _, header := range check.HTTP.Headers {
			if slices.Contains(credentialHeaders, strings.ToLower(header.Name)) {
				return fmt.Errorf("a Service's checks cannot send credentials: remove the header %s", header.Name)
			}
		}
	}
	protocol, permitted := checkProtocols[check.Type]
	switch {
	case !permitted:
		return fmt.Errorf("a Service cannot declare a check of type %s", check.Type)
	// Tenants can write any address into an EndpointSlice. A check of such an endpoint would let them send requests
	// from a director to other hosts.
	case f.NonPod != "":
		return fmt.Errorf("%s, but its endpoint %s is not a pod in its namespace", ownPods, f.NonPod)
	case len(spec.RealServers) > 0 || spec.PodSelector != nil:
		return errors.New(ownPods + ", but its VirtualServer also has realServers or a podSelector")
	case f.HostNetwork != "" && protocol != "" && !f.staysOnTargets(check.Port, protocol):
		return fmt.Errorf("%s, and the pod at %s shares its node's ports: each probed port must be a %s targetPort of the Service",
			ownPods, f.HostNetwork, protocol)
	default:
		return nil
	}
}

// checkProtocols lists the types that a Service can declare, with the protocol of their port. APIServer is
// absent, because it sends the operator's token.
var checkProtocols = map[v1alpha1.HealthCheckType]corev1.Protocol{
	v1alpha1.HealthCheckTCP:  corev1.ProtocolTCP,
	v1alpha1.HealthCheckHTTP: corev1.ProtocolTCP,
	v1alpha1.HealthCheckGRPC: corev1.ProtocolTCP,
	v1alpha1.HealthCheckSMTP: corev1.ProtocolTCP,
	v1alpha1.HealthCheckDNS:  corev1.ProtocolUDP,
	v1alpha1.HealthCheckUDP:  corev1.ProtocolUDP,
	v1alpha1.HealthCheckICMP: "",
}

// staysOnTargets reports whether a check probes only ports that the Service's clients reach too. With
// port 0, it probes the number of each target port, in its own protocol.
func (f *Facts) staysOnTargets(port int32, protocol corev1.Protocol) bool {
	if port != 0 {
		return slices.Contains(f.Targets, Target{intstr.FromInt32(port), protocol})
	}
	return !slices.ContainsFunc(f.Targets, func(t Target) bool { return !slices.Contains(f.Targets, Target{t.Port, protocol}) })
}

// TargetsOf returns the target ports of a Service.
func TargetsOf(service *corev1.Service) []Target {
	targets := make([]Target, len(service.Spec.Ports))
	for i, port := range service.Spec.Ports {
		targets[i] = Target{cmp.Or(port.TargetPort, intstr.FromInt32(port.Port)), cmp.Or(port.Protocol, corev1.ProtocolTCP)}
	}
	return targets
}

// withoutEffect describes the settings that a VirtualServer has but directors ignore, or returns "".
func withoutEffect(spec *v1alpha1.VirtualServerSpec, s settings) string {
	balanced := slices.DeleteFunc(s.fields(), func(field string) bool { return field == fieldConnectionLimit || field == fieldDeniedSources })
	slowStart := s.has(fieldSlowStart) && spec.SlowStart != nil && spec.SlowStart.Duration.Duration > 0
	const remove = string(v1alpha1.OnFailureRemove)
	agentResets := len(spec.HealthChecks) > 0 && spec.ForwardingMethod != v1alpha1.ForwardingMethodDR
	removesFailed := s[fieldOnFailure] == remove && !agentResets
	removes := removesFailed || s[fieldOnNodeFailure] == remove
	hasTCP := slices.ContainsFunc(spec.Ports, func(p v1alpha1.Port) bool { return p.Protocol == v1alpha1.ProtocolTCP })
	switch {
	case spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy && len(balanced) > 0:
		return "the Service is delegated to the cluster's service proxy, which ignores " + strings.Join(balanced, ", ")
	case spec.Scheduler == v1alpha1.SchedulerMaglevHashing && slowStart:
		return "the scheduler mh ignores slowStart"
	case spec.Scheduler == v1alpha1.SchedulerMaglevHashing && removes && hasTCP:
		return "the scheduler mh uses Quiesce instead of Remove for TCP"
	default:
		return ""
	}
}
