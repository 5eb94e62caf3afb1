package cluster

import (
	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// completeOlder sets Spare for the directors of 0.9.0, which report neither that nor a port's Health. During a rolling
// update, a drain would otherwise take a spare for a server that is already drained.
func (s *State) completeOlder(all Ports) {
	floating := map[[2]string]bool{}
	for i := range s.VirtualServers {
		if vs := &s.VirtualServers[i]; vs.Spec.Floating != nil {
			floating[[2]string{vs.Namespace, vs.Name}] = true
		}
	}
	for reporter, ports := range all {
		for i := range ports {
			if port := &ports[i]; reporter.Component == Director && port.Health.Status == "" {
				completeServers(port.Servers, floating[[2]string{port.Namespace, port.VirtualServer}])
			}
		}
	}
}

func completeServers(servers []telemetry.Server, floating bool) {
	for i := range servers {
		if server := &servers[i]; server.Kind == telemetry.RealServer && server.Weight == 0 {
			server.Spare = floating && server.State == string(v1alpha1.ObservedUp)
		}
	}
}
