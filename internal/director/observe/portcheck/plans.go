package portcheck

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// maxProbedPods is the size of the sample that stands for all pods of a port.
const maxProbedPods = 4

// checkedPorts returns the ports of a plan whose handshakes all appear under the VIP, which excludes NAT.
// It omits a service with several ports, of which servers often use only some.
func checkedPorts(desired plan.Desired) map[uint16]bool {
	ports := map[uint16]bool{}
	if len(desired.State.Guard) == 0 {
		return ports
	}
	for service := range desired.State.Services {
		policy := desired.Policy(service)
		excluded := policy.NoEjection || policy.SeveralPorts || policy.Proxied
		if service.Protocol == netstate.TCP && !excluded {
			ports[service.Port] = true
		}
	}
	for _, server := range desired.Translated() {
		if server.Service.Protocol == netstate.TCP {
			delete(ports, server.Service.Port)
		}
	}
	return ports
}

// podsToProbe returns a sample of the ready pods to whose own addresses a port is forwarded. Other
// servers may listen only on the VIP, so their refusal would prove nothing.
func podsToProbe(desired plan.Desired, port uint16) (pods []netip.AddrPort) {
	for key, pod := range desired.Delivered {
		_, unready := desired.Unready[key]
		inService := !unready && pod.Destination.Weight > 0
		onPort := key.Service.Protocol == netstate.TCP && key.Service.Port == port
		if inService && onPort && len(pods) < maxProbedPods {
			pods = append(pods, netip.AddrPortFrom(key.Addr, key.Port))
		}
	}
	return pods
}
