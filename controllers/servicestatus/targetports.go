package servicestatus

import (
	"fmt"
)

// unresolvedTargetPort returns the start of a message about the first named targetPort that no pod has, or "".
// Directors cannot report the name, because EndpointSlices omit such a port.
func unresolvedTargetPort(o observation) string {
	resolved := map[string]bool{}
	for i := range o.slices {
		for _, port := range o.slices[i].Ports {
			resolved[valueOr(port.Name, "")] = true
		}
	}
	for _, port := range o.service.Spec.Ports {
		if name := port.TargetPort.StrVal; name != "" && !resolved[port.Name] {
			return fmt.Sprintf("no pod has a port named %q, which is the targetPort of port %d; ", name, port.Port)
		}
	}
	return ""
}
