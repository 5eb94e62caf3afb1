package inspect

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/vipcheck"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// discardPort is the port of telemetry.ServerProbe.OtherPort. A server that does listen there
	// ignores what it receives (RFC 863).
	discardPort = 9
	// resolveAttempts gives a busy host several times the usual 100 ms to answer ARP or NDP.
	resolveAttempts = 4
	// tunnelAttempts tolerates lost packets.
	tunnelAttempts = 3
)

// Probe implements export.Source. It takes about 3 s if a server does not reply.
func (i *Inspector) Probe(ctx context.Context, port telemetry.Port, senders telemetry.Senders) (result telemetry.Probe, err error) {
	p, ready := prober{link: i.Link(port.VIP), port: &port, senders: senders}, false
	if p.link != nil {
		p.origin, ready = p.link.Origin()
	}
	if !ready {
		return result, errors.New("the announcement interface is not ready")
	}
	servers := serversToProbe(port.Servers)
	if err := p.resolve(ctx, servers); err != nil {
		return result, err
	}
	for _, mac := range p.macs[port.VIP] {
		result.Responders = append(result.Responders, mac.String())
	}
	var wg sync.WaitGroup
	result.Servers = make([]telemetry.ServerProbe, len(servers))
	desired, _ := i.Director.Plan(port.VIP)
	for n := range servers {
		wg.Go(func() {
			result.Servers[n] = p.server(ctx, &servers[n])
			// A node's firewall may drop only the probes. If clients have shown that its tunnel works, a silent probe
			// would report a fault that does not exist, so none is sent.
			if node := servers[n].Address.Addr(); desired.ChecksTunnel(node) && !i.TunnelProven(node) {
				result.Servers[n].Tunnel = p.tunnel(ctx, node)
			}
		})
	}
	wg.Go(func() { result.Through = p.through(ctx) })
	result.ReversePath = p.link.ReversePath(port.Key())
	result.Interfaces = interfacesByMAC()
	var routed, onLink map[netip.Addr]telemetry.Handshakes
	if port.Announced {
		result.Firewall, result.FirewallFor = p.firewall(ctx)
		routed, onLink, err = p.handshakes(ctx, i.Kernel)
	}
	wg.Wait()
	deliveries := i.deliveriesOf(port.VIP)
	for n := range servers {
		destination := deliveries.destinationOf(&servers[n])
		result.Servers[n].Routed = routed[destination]
		result.Servers[n].OnLink = onLink[destination]
	}
	return result, errors.Join(err, ctx.Err())
}

// serversToProbe returns the destinations that get new connections, and then the ejected hosts, which may lack the VIP.
func serversToProbe(all []telemetry.Server) []telemetry.Server {
	serving := slices.DeleteFunc(slices.Clone(all), func(s telemetry.Server) bool { return s.Weight == 0 || s.Via.IsValid() })
	servers := slices.Concat(serving, conditions.EjectedHosts(all))
	return servers[:min(len(servers), telemetry.MaxProbedServers)]
}

// interfacesByMAC has several names for an address that a bond, a bridge or a VLAN shares with its devices.
func interfacesByMAC() map[string][]string {
	links, _ := net.Interfaces() // The names only explain other evidence.
	names := map[string][]string{}
	for _, link := range links {
		if mac := link.HardwareAddr.String(); mac != "" && link.Flags&net.FlagUp != 0 {
			names[mac] = append(names[mac], link.Name)
		}
	}
	return names
}

// prober holds the state of one Probe call.
type prober struct {
	link    *vipcheck.Link
	origin  vipprobe.Prober
	port    *telemetry.Port
	senders telemetry.Senders
	// macs has an entry for each address that was requested by ARP or NDP.
	macs map[netip.Addr][]ethernet.MAC
}

func (p *prober) onLink(addr netip.Addr) bool {
	return slices.ContainsFunc(p.origin.Addresses, func(own netip.Prefix) bool { return own.Contains(addr) })
}

// firewall returns the chains that drop an unknown client, and each sender of the VIP's family.
func (p *prober) firewall(ctx context.Context) (*telemetry.Chain, map[netip.Addr]*telemetry.Chain) {
	var unknown netip.Addr
	sources := []netip.Addr{unknown}
	for _, addr := range append([]netip.Addr{p.senders.Client}, p.senders.Directors...) {
		if addr.BitLen() == p.port.VIP.BitLen() {
			sources = append(sources, addr)
		}
	}
	// The chains only explain other evidence, so an unreadable firewall does not fail the probe.
	bySource, _ := p.link.Firewall(ctx, p.port.Key(), sources)
	forUnknown := bySource[unknown]
	delete(bySource, unknown)
	return forUnknown, bySource
}

// handshakes counts clients' connections by destination.
func (p *prober) handshakes(ctx context.Context, kernel Kernel) (routed, onLink map[netip.Addr]telemetry.Handshakes, err error) {
	// A director without a global IPv6 address probes from its link-local one.
	isClient := func(addr netip.Addr) bool {
		return !addr.IsLinkLocalUnicast() && !slices.Contains(p.senders.Directors, addr)
	}
	routed, err = kernel.Handshakes(ctx, p.port.Key(), func(addr netip.Addr) bool { return isClient(addr) && !p.onLink(addr) })
	if err != nil {
		return nil, nil, err
	}
	onLink, err = kernel.Handshakes(ctx, p.port.Key(), func(addr netip.Addr) bool { return isClient(addr) && p.onLink(addr) })
	return routed, onLink, err
}

// resolve finds the hosts that answer for the VIP and for the servers on other nodes.
func (p *prober) resolve(ctx context.Context, servers []telemetry.Server) (err error) {
	pending := []netip.Addr{p.port.VIP}
	for n := range servers {
		addr := servers[n].Address.Addr()
		if servers[n].Method == netstate.DR.String() && p.onLink(addr) && !slices.ContainsFunc(p.origin.Addresses, func(own netip.Prefix) bool { return own.Addr() == addr }) {
			pending = append(pending, addr)
		}
	}
	p.macs = map[netip.Addr][]ethernet.MAC{}
	for attempt := 0; attempt < resolveAttempts && len(pending) > 0; attempt++ {
		var found neighbor.Result
		if found, err = p.link.Network.Probe(ctx, pending); err != nil {
			continue
		}
		pending = slices.DeleteFunc(pending, func(addr netip.Addr) bool {
			p.macs[addr] = found.Answers[addr]
			// The announcing director does not receive its own answer.
			return len(p.macs[addr]) > 0 || addr == p.port.VIP && p.port.Announced
		})
	}
	return err
}

func (p *prober) through(ctx context.Context) telemetry.Reply {
	switch responders := p.macs[p.port.VIP]; {
	case !p.port.CanProbe():
		return ""
	case p.port.Announced && p.port.Proxied:
		return telemetry.Connect(ctx, netip.AddrPortFrom(p.port.VIP, p.port.Port))
	case p.port.Announced || len(responders) != 1:
		return ""
	default:
		return p.send(ctx, vipprobe.Director{MAC: responders[0][:]}, keyOf(p.port))
	}
}

func (p *prober) server(ctx context.Context, server *telemetry.Server) telemetry.ServerProbe {
	macs, requested := p.macs[server.Address.Addr()]
	result := telemetry.ServerProbe{Address: server.Address, Absent: requested && len(macs) == 0}
	var wg sync.WaitGroup
	if p.port.CanProbe() && server.Kind != telemetry.Node {
		wg.Go(func() {
			result.Direct = telemetry.Connect(ctx, netip.AddrPortFrom(server.Address.Addr(), cmp.Or(server.Address.Port(), p.port.Port)))
		})
	}
	if len(macs) > 0 {
		result.MAC = macs[0].String()
		to := vipprobe.Director{MAC: macs[0][:], IsServer: true, Forwarded: true}
		// The second probe matters only if the first gets no reply, but waiting for that would
		// double the duration.
		other, cancel := context.WithCancel(ctx)
		defer cancel()
		if server.Kind != telemetry.Node {
			wg.Go(func() {
				result.OtherPort = p.send(other, to, netstate.ServiceKey{Key: p.port.Key().Key, Protocol: netstate.TCP, Port: discardPort})
			})
		}
		if p.port.CanProbe() {
			result.VIP = p.send(ctx, to, p.port.Key())
		}
		if result.VIP == telemetry.Accepted {
			cancel()
		}
	}
	wg.Wait()
	return result
}

// tunnel returns the zero Reply if no probe could be sent.
func (p *prober) tunnel(ctx context.Context, node netip.Addr) telemetry.Reply {
	for range tunnelAttempts {
		switch answered, err := p.origin.Tunnel(ctx, node, p.port.VIP); {
		case answered:
			return telemetry.Refused
		case err != nil && !errors.Is(err, vipprobe.ErrNoRoute):
			return ""
		}
	}
	return telemetry.Silent
}

// send returns the zero Reply if no SYN could be sent, as for a service that is not TCP.
func (p *prober) send(ctx context.Context, to vipprobe.Director, service netstate.ServiceKey) telemetry.Reply {
	results, err := p.link.Connect(ctx, p.origin, to, []netstate.ServiceKey{service})
	if err != nil || len(results) != 1 {
		return ""
	}
	return map[vipprobe.State]telemetry.Reply{
		vipprobe.Reached: telemetry.Accepted, vipprobe.Refused: telemetry.Refused,
		vipprobe.Dropped: telemetry.Silent, vipprobe.RoutedBack: telemetry.RoutedBack,
	}[results[0].State]
}
