package remedy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Field is a field of a VirtualServer's spec.
type Field string

// The fields that remedies change.
const (
	Addresses        Field = "addresses"
	Ports            Field = "ports"
	SourceRanges     Field = "sourceRanges"
	DeniedSources    Field = "deniedSources"
	ForwardingMethod Field = "forwardingMethod"
	Scheduler        Field = "scheduler"
	Quorum           Field = "quorum"
	HealthChecks     Field = "healthChecks"
	EgressSettings   Field = "egress"
)

// SetField changes the VirtualServer through its owner: the user, a Service or the chart.
// The zero value lets the user edit the owner.
type SetField struct {
	Field Field
	// Value is the field's new value as JSON. Without it and Append, the user edits the object.
	Value string
	// Append is a JSON entry to add to the list Ports or SourceRanges.
	Append string
}

func (f SetField) render(s *Site, text string) (sentence, command string) {
	switch vs := s.VirtualServer; {
	case s.isOfService() && f.Field == "" && s.hasEdits():
		return text + ". This VirtualServer has its own servers or health checks. Change its other settings in the Service", s.Kubectl("edit")
	case s.isOfService() && !s.keepsEdit(f.Field):
		return f.inService(s, text)
	case vs.Namespace == s.State.Operator && IsFromChart(vs):
		return f.inChart(s, text)
	case f.Field == Addresses:
		return text + ". Addresses are immutable, so save the VirtualServer and recreate it", s.Kubectl("get") + " -o yaml"
	case f.Append != "":
		return text, s.Kubectl("patch") + f.appendTo(string(f.Field), vs)
	case f.Value != "":
		return text, fmt.Sprintf(`%s --type=merge -p '{"spec":{%q:%s}}'`, s.Kubectl("patch"), f.Field, f.Value)
	default:
		return text, s.Kubectl("edit")
	}
}

func (f SetField) inService(s *Site, text string) (sentence, command string) {
	edit, annotation := s.kubectlService("edit"), v1alpha1.AnnotationBalancing
	switch f.Field {
	case "", Ports, SourceRanges:
		if f.Append == "" {
			return text, edit
		}
		list := map[Field]string{Ports: "ports", SourceRanges: "loadBalancerSourceRanges"}[f.Field]
		return text, s.kubectlService("patch") + f.appendTo(list, s.VirtualServer)
	case ForwardingMethod:
		annotation = v1alpha1.AnnotationForwardingMethod
		if f.Value != "" {
			return text, fmt.Sprintf("%s --overwrite %s=%s", s.kubectlService("annotate"), annotation, strings.Trim(f.Value, `"`))
		}
	case Addresses:
		annotation = v1alpha1.AnnotationAddresses
	case EgressSettings:
		annotation = v1alpha1.AnnotationEgress
	case DeniedSources, Scheduler, Quorum, HealthChecks:
	}
	return text + " in the Service's annotation " + annotation, edit
}

// inChart covers the chart's only VirtualServer, which has the API server's VIP.
func (f SetField) inChart(s *Site, text string) (sentence, command string) {
	if f.Field == Ports && f.Append != "" {
		return s.changeValues("If the port uses TCP, add it to the chart value controlPlane.extraPorts")
	}
	return text + ". The chart manages this VirtualServer, so change it only through the values below controlPlane", s.Kubectl("describe")
}

// appendTo returns the arguments of kubectl patch that extend a list below spec.
func (f SetField) appendTo(list string, vs *v1alpha1.VirtualServer) string {
	patch := fmt.Sprintf(`{"op":"add","path":"/spec/%s/-","value":%s}`, list, f.Append)
	// Only a single port may be unnamed.
	if ports := vs.Spec.Ports; f.Field == Ports && len(ports) == 1 && ports[0].Name == "" {
		patch = fmt.Sprintf(`{"op":"add","path":"/spec/ports/0/name","value":"port-%d"},%s`, ports[0].Port, patch)
	}
	return " --type=json -p '[" + patch + "]'"
}

func (s *Site) isOfService() bool {
	return s.VirtualServer != nil && s.VirtualServer.Labels[v1alpha1.LabelService] != ""
}

// keepsEdit reports whether a field of a Service's VirtualServer can only come from an edit, which the manager keeps.
// The Service's annotation would not show such a setting.
func (s *Site) keepsEdit(field Field) bool {
	declared := strings.Split(s.VirtualServer.Annotations[v1alpha1.AnnotationDeclaredFields], ",")
	return slices.Contains([]Field{DeniedSources, Quorum, HealthChecks}, field) && !slices.Contains(declared, string(field))
}

// hasEdits reports whether a Service's VirtualServer has servers or health checks that the Service does not show.
func (s *Site) hasEdits() bool {
	spec := &s.VirtualServer.Spec
	return len(spec.RealServers) > 0 || spec.SorryServer != nil || spec.PodSelector != nil || len(spec.HealthChecks) > 0 && s.keepsEdit(HealthChecks)
}

// Kubectl returns a command for the VirtualServer. To change it, use SetField.
func (s *Site) Kubectl(verb string) string {
	return fmt.Sprintf("kubectl -n %s %s virtualservers.lvs-operator.io %s", s.VirtualServer.Namespace, verb, s.VirtualServer.Name)
}

func (s *Site) kubectlService(verb string) string {
	return fmt.Sprintf("kubectl -n %s %s service %s", s.VirtualServer.Namespace, verb, s.VirtualServer.Spec.ServiceName)
}
