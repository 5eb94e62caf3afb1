package parsed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// maxRanges bounds the ranges of one VirtualServer, because the kernel's cost per packet grows with
// the size of an interval set.
const maxRanges = 64

// Port is one entry of spec.ports.
type Port struct {
	Protocol netstate.Protocol
	// End is the last port of a range, or 0 for a single port.
	Number, End uint16
	Name        string
	// Target and TargetName are the numeric and named forms of targetPort.
	Target     uint16
	TargetName string
	// Fixed means that real servers must listen on the port that clients connect to, because its
	// IPVS service has several ports.
	Fixed bool
	// reserved holds the names of all ports of a Service. It is nil in a user's VirtualServer.
	reserved map[string]struct{}
}

// Range returns the protocol and the port numbers.
func (p Port) Range() netstate.PortRange {
	return netstate.PortRange{Protocol: p.Protocol, First: p.Number, Last: max(p.Number, p.End)}
}

// String returns the port in the form 80/TCP or 5000-5100/UDP.
func (p Port) String() string { return p.Range().String() }

// HasRanges reports whether any port is a range.
func (vs *VirtualServer) HasRanges() bool {
	return slices.ContainsFunc(vs.Ports, func(p Port) bool { return p.End != 0 })
}

// HasFixedPorts reports whether any IPVS service of the VirtualServer has several ports.
func (vs *VirtualServer) HasFixedPorts() bool {
	return slices.ContainsFunc(vs.Ports, func(p Port) bool { return p.Fixed })
}

// PortGroups returns the ports of each IPVS service. The first port of a group names its service.
func (vs *VirtualServer) PortGroups() [][]Port {
	if vs.oneService {
		return [][]Port{vs.Ports}
	}
	return slices.Collect(slices.Chunk(vs.Ports, 1))
}

func readPorts(vs *VirtualServer, spec *v1alpha1.VirtualServerSpec) error {
	if len(spec.Ports) == 0 {
		return errors.New("spec.ports is empty")
	}
	// IPVS chooses a server, and remembers a client, separately for each service. Ports on which a client must reach
	// the same server therefore form a single service.
	sharesPersistence := spec.Persistence != nil && spec.Persistence.Scope == v1alpha1.PersistenceScopeVirtualServer
	vs.oneService = len(spec.Ports) > 1 && (sharesPersistence || spec.Floating != nil)
	for _, p := range spec.Ports {
		port, err := readPort(p, vs.oneService)
		if err != nil {
			return err
		}
		vs.Ports = append(vs.Ports, port)
	}
	compare := func(a, b Port) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Protocol, b.Protocol))
	}
	if port, found := sortAndFindDuplicate(vs.Ports, compare); found {
		return fmt.Errorf("port %s is listed twice", port)
	}
	return checkRanges(vs.Ports)
}

func readPort(p v1alpha1.Port, shared bool) (Port, error) {
	protocol, ok := protocols[p.Protocol]
	port := Port{Protocol: protocol, Number: uint16(p.Port), Name: p.Name, Target: uint16(p.TargetPort.IntVal), TargetName: p.TargetPort.StrVal, Fixed: shared}
	if p.EndPort > p.Port {
		port.End, port.Fixed = uint16(p.EndPort), true
	}
	switch {
	case !ok:
		return port, fmt.Errorf("unknown protocol %q", p.Protocol)
	case p.Port < 1 || p.Port > maxPort:
		return port, fmt.Errorf("port %d is out of range", p.Port)
	case p.EndPort != 0 && p.EndPort < p.Port || p.EndPort > maxPort:
		return port, fmt.Errorf("endPort %d must be from %d to %d", p.EndPort, p.Port, maxPort)
	case p.TargetPort.IntVal < 0 || p.TargetPort.IntVal > maxPort:
		return port, fmt.Errorf("targetPort %d is out of range", p.TargetPort.IntVal)
	case port.Fixed && port.Remapped():
		return port, fmt.Errorf("port %s cannot have a targetPort, because of floating, endPort or persistence.scope", port)
	}
	return port, nil
}

// checkRanges rejects sorted ports that overlap or have too many ranges.
func checkRanges(ports []Port) error {
	previous, ranges := map[netstate.Protocol]Port{}, 0
	for _, p := range ports {
		if before := previous[p.Protocol]; before.End >= p.Number {
			return fmt.Errorf("ports %s and %s overlap", before, p)
		}
		if p.End != 0 {
			previous[p.Protocol] = p
			ranges++
		}
	}
	if ranges > maxRanges {
		return fmt.Errorf("%d ports have an endPort, and the limit is %d", ranges, maxRanges)
	}
	return nil
}

var protocols = map[v1alpha1.Protocol]netstate.Protocol{
	"": netstate.TCP, v1alpha1.ProtocolTCP: netstate.TCP, v1alpha1.ProtocolUDP: netstate.UDP, v1alpha1.ProtocolSCTP: netstate.SCTP,
}

// GrantedRange converts a port of a v1alpha1.NodeGrant.
func GrantedRange(p v1alpha1.GrantedPort) netstate.PortRange {
	return netstate.PortRange{Protocol: protocols[p.Protocol], First: uint16(p.Port), Last: uint16(max(p.Port, p.EndPort))}
}

// ForService reports whether the manager created the VirtualServer for its Service.
func (vs *VirtualServer) ForService() bool {
	return vs.Holder.Name != "" && vs.Holder.Name == vs.Selection.Service
}

// reservePortNames keeps each port from falling back to an EndpointSlice port that belongs to
// another port of the Service. A pod that lacks a named targetPort must not get that port's
// connections on a different port.
func (vs *VirtualServer) reservePortNames() {
	names := make(map[string]struct{}, len(vs.Ports))
	for i := range vs.Ports {
		names[vs.Ports[i].Name] = struct{}{}
		vs.Ports[i].reserved = names
	}
}

// MayUse reports whether the EndpointSlice port with this protocol and name can be the target of p.
func (p Port) MayUse(protocol netstate.Protocol, name string) bool {
	_, reserved := p.reserved[name]
	mayUseName := name == p.Name || !reserved
	return protocol == p.Protocol && mayUseName
}
