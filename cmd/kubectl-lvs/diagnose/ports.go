package diagnose

import (
	"cmp"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func portNotExposed(q Query, vs *v1alpha1.VirtualServer) finding {
	var ports []string
	for _, target := range cluster.SpecPorts(vs) {
		ports = append(ports, "it has "+target.Name())
	}
	protocol := cmp.Or(q.Target.Protocol, "TCP")
	entry := fmt.Sprintf(`{"name":"port-%d-%s","port":%[1]d,"protocol":%[3]q}`, q.Target.Port, strings.ToLower(protocol), protocol)
	return failure(CausePortNotExposed, "VirtualServer %s/%s has the address, but not this port", vs.Namespace, vs.Name).with(ports...).
		do(remedy.ToDirector, "Add the port", remedy.SetField{Field: remedy.Ports, Append: entry})
}

// explainNodePort replaces the remedy of portNotExposed if the target's port is a nodePort.
func explainNodePort(f finding, target telemetry.Target, services []corev1.Service) finding {
	for i := range services {
		for _, port := range services[i].Spec.Ports {
			if port.NodePort != int32(target.Port) || !hasProtocol(port, target.Protocol) {
				continue
			}
			right := Query{Target: target}
			right.Target.Port = uint16(port.Port)
			return f.with(fmt.Sprintf("%d is a nodePort of Service %s, which is only for the nodes' addresses", port.NodePort, services[i].Name)).
				fix(remedy.ToDirector, fmt.Sprintf("On the VIP, use port %d", port.Port), "%s", WhyCommand(right.String()))
		}
	}
	return f
}

// hasProtocol is true for any port if protocol is "".
func hasProtocol(port corev1.ServicePort, protocol string) bool {
	return protocol == "" || protocol == string(cmp.Or(port.Protocol, corev1.ProtocolTCP))
}

// correctTargetPort adds the name of a Service's targetPort, which directors do not know.
func (e *evidence) correctTargetPort(f finding) finding {
	for _, port := range e.objects.ports {
		isTarget := port.Port == int32(e.target.Port) && hasProtocol(port, e.target.Protocol)
		if name := port.TargetPort.StrVal; isTarget && name != "" {
			text := fmt.Sprintf("Compare the Service's targetPort %q with the names of the pods' ports", name)
			return f.do(remedy.NotReady, text, remedy.SetField{Field: remedy.Ports})
		}
	}
	return f
}
