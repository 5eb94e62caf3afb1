// Package inspect answers requests for a director's live data: the state and traffic of each port
// (inspect.go), its connections (connections.go), and probes of its path (probe.go). It changes nothing, runs only on request,
// and holds no lock of the director during I/O. Start with Inspector.
package inspect

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/vipcheck"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Director provides the desired and the observed state of VIPs.
type Director interface {
	Keys() []netstate.Key
	Plan(netip.Addr) (plan.Desired, bool)
	// Address leaves the field Desired empty.
	Address(netip.Addr) conditions.Address
	Report(health.Probe) health.Report
	// ServiceOf returns the serviceName of a VirtualServer, or "" if it has none or is unknown.
	ServiceOf(types.NamespacedName) string
}

// Kernel reads IPVS.
type Kernel interface {
	// Statistics omits services that do not exist. With an error it returns those read so far.
	Statistics(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]telemetry.Statistics, error)
	// Handshakes counts the TCP connections of the matching clients by destination.
	Handshakes(
		ctx context.Context, service netstate.ServiceKey, match func(client netip.Addr) bool,
	) (map[netip.Addr]telemetry.Handshakes, error)
}

// Inspector implements export.Source for a director.
type Inspector struct {
	Node     string
	Director Director
	Kernel   Kernel
	// Dropped returns the attempts that the limit of each entry has dropped.
	Dropped func([]netstate.GuardKey) ([]uint64, error)
	// Link returns the interface of a VIP, or nil while there is none.
	Link func(vip netip.Addr) *vipcheck.Link
	// TunnelProven reports whether clients have shown that the tunnel to a node loses only probes.
	TunnelProven func(node netip.Addr) bool
}

// VIPs implements export.Director.
func (i *Inspector) VIPs() (vips []netip.Addr, ports int) {
	keys := i.Director.Keys()
	slices.SortFunc(keys, netstate.Key.Compare)
	for _, key := range slices.Compact(keys) {
		desired, _ := i.Director.Plan(key.Addr)
		vips = append(vips, key.Addr)
		ports += len(desired.Owners)
	}
	return vips, ports
}

// Ports implements export.Source.
func (i *Inspector) Ports(vip netip.Addr) []telemetry.Port {
	vips := []netip.Addr{vip}
	if !vip.IsValid() {
		vips, _ = i.VIPs()
	}
	var ports []telemetry.Port
	for _, vip := range vips {
		desired, planned := i.Director.Plan(vip)
		if !planned {
			continue
		}
		address := i.Director.Address(vip)
		address.Desired = desired
		for _, port := range conditions.Ports(address, i.Director.Report) {
			port.Announced = address.Director == i.Node
			port.Service = i.Director.ServiceOf(types.NamespacedName{Namespace: port.Namespace, Name: port.VirtualServer})
			ports = append(ports, port)
		}
	}
	return ports
}

// Measure implements export.Source.
func (i *Inspector) Measure(ctx context.Context, ports []telemetry.Port) error {
	var keys []netstate.ServiceKey
	for n := range ports {
		if !ports[n].Proxied {
			keys = append(keys, keyOf(&ports[n]))
		}
	}
	all, err := i.Kernel.Statistics(ctx, keys)
	for n := range ports {
		port := &ports[n]
		statistics, found := all[keyOf(port)]
		if !found {
			continue
		}
		port.Traffic = &statistics.Total
		deliveries := i.deliveriesOf(port.VIP)
		for m := range port.Servers {
			server := &port.Servers[m]
			destination := netip.AddrPortFrom(deliveries.destinationOf(server), server.Address.Port())
			if traffic, found := statistics.Destinations[destination]; found && !server.Via.IsValid() {
				server.Traffic = &traffic
			}
		}
	}
	return errors.Join(err, i.measureLimits(ports))
}

func (i *Inspector) measureLimits(ports []telemetry.Port) error {
	var entries []netstate.GuardKey
	var limited []*telemetry.Port
	byPort := map[netstate.ServiceKey]netstate.GuardKey{}
	for n := range ports {
		if n == 0 || ports[n].VIP != ports[n-1].VIP {
			desired, _ := i.Director.Plan(ports[n].VIP)
			for k := range desired.State.Guard {
				if k.Limits() {
					byPort[netstate.ServiceKey{Key: desired.Key, Protocol: k.Limit.Of.Protocol, Port: k.Limit.Of.Number}] = k
				}
			}
		}
		if k, found := byPort[ports[n].Key()]; found {
			entries = append(entries, k)
			limited = append(limited, &ports[n])
		}
	}
	if len(entries) == 0 {
		return nil
	}
	dropped, err := i.Dropped(entries)
	for n := range dropped {
		limited[n].Dropped = &dropped[n]
	}
	return err
}

func keyOf(port *telemetry.Port) netstate.ServiceKey {
	key := port.Key()
	key.Marked = port.Marked
	return key
}

// deliveries maps the addresses of nodes to their delivery addresses.
type deliveries map[netip.Addr]netip.Addr

func (i *Inspector) deliveriesOf(vip netip.Addr) deliveries {
	desired, _ := i.Director.Plan(vip)
	all := deliveries{}
	for delivery, node := range desired.Nodes {
		all[node] = delivery
	}
	return all
}

// destinationOf returns the address by which IPVS knows a server.
func (d deliveries) destinationOf(server *telemetry.Server) netip.Addr {
	addr := server.Address.Addr()
	if server.Kind == telemetry.Node {
		return cmp.Or(d[addr], addr)
	}
	return addr
}
