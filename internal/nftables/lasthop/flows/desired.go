package flows

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// desired is the desired state of conntrack.
type desired struct {
	// services has a key for each single port, and for the first port of each of the ranges.
	services map[netstate.ServiceKey]service
	ranges   netstate.RangeIndex
	remote   map[netip.Addr][]netstate.Endpoints
	own      []netip.Addr
	// inherited are the VIPs of an earlier process's table, whose services may no longer exist.
	inherited map[netip.Addr]bool
	// sources are the VIPs of egress, and former ones that may still have flows.
	sources map[netip.Addr]bool
	egress  netstate.Egress
}

// service is a port or a range of a VIP. The node may have lost its pods.
type service struct {
	ports netstate.PortRange
	// targets get the new flows of local clients. Without any, those stay untranslated.
	targets   []netstate.Backend
	finishing []netstate.Backend
	// pods get the new flows from directors.
	pods []netstate.Backend
	// ended are the failed and deleted pods.
	ended []netip.Addr
	// open means that other programs' rules may choose a pod, as for a NodePort.
	open bool
}

func (s service) exists() bool { return s.ports.Protocol != 0 }

func (s service) hasTargets() bool { return len(s.targets) > 0 }

// desiredOf ignores failed pods that are not in used, because every new pod starts out unready.
func desiredOf(hop netstate.LastHop, used map[netip.Addr]bool) *desired {
	d := &desired{
		services: map[netstate.ServiceKey]service{}, ranges: hop.Ports.Ranges(), remote: hop.Remote, own: hop.Own, egress: hop.Egress,
	}
	for key := range hop.Delivered {
		backends := hop.Services[key]
		s := service{targets: backends.Preferred(), finishing: backends.Finishing, pods: backends.Pods, open: backends.Node && !backends.Diverted}
		s.ended = slices.DeleteFunc(slices.Clone(backends.Failed), func(pod netip.Addr) bool { return !used[pod] })
		s.ended = append(s.ended, hop.Vacated[key]...)
		for _, s.ports = range hop.Ports.Of(key) {
			d.services[netstate.ServiceKey{Key: key.Key, Protocol: s.ports.Protocol, Port: s.ports.First}] = s
		}
	}
	return d
}

// addFormer adds a port that only old flows use.
func (d *desired) addFormer(protocol netstate.Protocol, at netip.AddrPort) {
	if !d.serviceAt(protocol, at).exists() {
		d.services[keyOf(protocol, at)] = service{ports: netstate.PortRange{Protocol: protocol, First: at.Port(), Last: at.Port()}}
	}
}

func keyOf(protocol netstate.Protocol, at netip.AddrPort) netstate.ServiceKey {
	return netstate.ServiceKey{Key: netstate.Key{Addr: at.Addr()}, Protocol: protocol, Port: at.Port()}
}

// serviceAt returns the zero service if there is none.
func (d *desired) serviceAt(protocol netstate.Protocol, at netip.AddrPort) service {
	key, _ := d.ranges.ServiceAt(protocol, at)
	return d.services[key]
}

func includes(backends []netstate.Backend, server netip.AddrPort) bool {
	return slices.ContainsFunc(backends, func(b netstate.Backend) bool {
		hasPort := b.Port == 0 || b.Port == server.Port()
		return b.Addr == server.Addr() && hasPort
	})
}
