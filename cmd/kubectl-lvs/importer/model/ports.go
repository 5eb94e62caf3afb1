package model

import (
	"cmp"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	maxPort   = 65535
	maxRanges = 64
)

func portRange(protocol v1alpha1.Protocol, first, last int32) v1alpha1.Port {
	if first == last {
		last = 0
	}
	return v1alpha1.Port{Protocol: protocol, Port: first, EndPort: last}
}

func lastPort(p v1alpha1.Port) int32 { return max(p.Port, p.EndPort) }

func comparePorts(a, b v1alpha1.Port) int {
	return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port))
}

func overlaps(ports []v1alpha1.Port, p v1alpha1.Port) bool {
	return slices.ContainsFunc(ports, func(q v1alpha1.Port) bool {
		return p.Port <= lastPort(q) && q.Port <= lastPort(p) && p.Protocol == q.Protocol
	})
}

// remainingPorts returns the ports that IPVS leaves to a service with port 0.
func remainingPorts(protocol v1alpha1.Protocol, taken []v1alpha1.Port) (ports []v1alpha1.Port) {
	next := int32(1)
	for _, p := range slices.SortedFunc(slices.Values(taken), comparePorts) {
		if p.Protocol != protocol {
			continue
		}
		if next < p.Port {
			ports = append(ports, portRange(protocol, next, p.Port-1))
		}
		next = lastPort(p) + 1
	}
	if next <= maxPort {
		ports = append(ports, portRange(protocol, next, maxPort))
	}
	return ports
}

// singlePort returns the only port of a VirtualServer, or 0 if it has several.
func singlePort(spec *v1alpha1.VirtualServerSpec) int32 {
	if len(spec.Ports) == 1 && spec.Ports[0].EndPort == 0 {
		return spec.Ports[0].Port
	}
	return 0
}

// unusedPorts returns all TCP and UDP ports that are not taken.
func unusedPorts(taken []v1alpha1.Port) []v1alpha1.Port {
	return append(remainingPorts(v1alpha1.ProtocolTCP, taken), remainingPorts(v1alpha1.ProtocolUDP, taken)...)
}
