package inspect

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/director/checks"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/l2/reachability"
	"github.com/lvs-operator/lvs-operator/internal/live"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	// discardPort is the port of live.ServerProbe.OtherPort. A server that does listen there
	// ignores what it receives (RFC 863).
	discardPort = 9
	// resolveAttempts gives a busy host several times the usual 100 ms to answer ARP or NDP.
	resolveAttempts = 4
)

// Probe implements export.Source. It takes about 3 s if a server does not reply.
func (i *Inspector) Probe(ctx context.Context, port live.Port) (result live.Probe, err error) {
	p, ready := prober{link: i.Link(port.VIP), port: &port}, false
	if p.link != nil {
		p.origin, ready = p.link.Origin()
	}
	if !ready {
		return result, errors.New("the announcement interface is not ready")
	}
	servers := slices.DeleteFunc(slices.Clone(port.Servers), func(s live.Server) bool { return s.Weight == 0 || s.Via.IsValid() })
	servers = servers[:min(len(servers), live.MaxProbedServers)]
	if err := p.resolve(ctx, servers); err != nil {
		return result, err
	}
	for _, mac := range p.macs[port.VIP] {
		result.Responders = append(result.Responders, mac.String())
	}
	var wg sync.WaitGroup
	result.Servers = make([]live.ServerProbe, len(servers))
	for n := range servers {
		wg.Go(func() { result.Servers[n] = p.server(ctx, &servers[n]) })
	}
	wg.Go(func() { result.Through = p.through(ctx) })
	var handshakes map[netip.Addr]live.Handshakes
	if port.Announced {
		// The chain only explains other evidence, so an unreadable firewall does not fail the probe.
		result.Firewall, _ = p.link.Firewall(ctx, port.Key())
		handshakes, err = i.Kernel.Handshakes(ctx, port.Key(), func(client netip.Addr) bool { return !p.onLink(client) })
	}
	wg.Wait()
	deliveries := i.deliveriesOf(port.VIP)
	for n := range servers {
		result.Servers[n].Routed = handshakes[deliveries.destinationOf(&servers[n])]
	}
	return result, errors.Join(err, ctx.Err())
}

// prober holds the state of one Probe call.
type prober struct {
	link   *checks.Link
	origin reachability.Prober
	port   *live.Port
	// macs has an entry for each address that was requested by ARP or NDP.
	macs map[netip.Addr][]ethernet.MAC
}

func (p *prober) onLink(addr netip.Addr) bool {
	return slices.ContainsFunc(p.origin.Addresses, func(own netip.Prefix) bool { return own.Contains(addr) })
}

// resolve finds the hosts that answer for the VIP and for the servers on other nodes.
func (p *prober) resolve(ctx context.Context, servers []live.Server) (err error) {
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

func (p *prober) through(ctx context.Context) live.Reply {
	switch responders := p.macs[p.port.VIP]; {
	case !p.port.CanProbe():
		return ""
	case p.port.Announced && p.port.Proxied:
		return live.Connect(ctx, netip.AddrPortFrom(p.port.VIP, p.port.Port))
	case p.port.Announced || len(responders) != 1:
		return ""
	default:
		return p.send(ctx, reachability.Director{MAC: responders[0][:]}, keyOf(p.port))
	}
}

func (p *prober) server(ctx context.Context, server *live.Server) live.ServerProbe {
	macs, requested := p.macs[server.Address.Addr()]
	result := live.ServerProbe{Address: server.Address, Absent: requested && len(macs) == 0}
	var wg sync.WaitGroup
	if p.port.CanProbe() && server.Kind != live.Node {
		wg.Go(func() {
			result.Direct = live.Connect(ctx, netip.AddrPortFrom(server.Address.Addr(), cmp.Or(server.Address.Port(), p.port.Port)))
		})
	}
	if len(macs) > 0 {
		result.MAC = macs[0].String()
		to := reachability.Director{MAC: macs[0][:], IsServer: true, Forwarded: true}
		// The second probe matters only if the first gets no reply, but waiting for that would
		// double the duration.
		other, cancel := context.WithCancel(ctx)
		defer cancel()
		if server.Kind != live.Node {
			wg.Go(func() {
				result.OtherPort = p.send(other, to, netstate.ServiceKey{Key: p.port.Key().Key, Protocol: netstate.TCP, Port: discardPort})
			})
		}
		if p.port.CanProbe() {
			result.VIP = p.send(ctx, to, p.port.Key())
		}
		if result.VIP == live.Accepted {
			cancel()
		}
	}
	wg.Wait()
	return result
}

// send returns the zero Reply if no SYN could be sent, as for a service that is not TCP.
func (p *prober) send(ctx context.Context, to reachability.Director, service netstate.ServiceKey) live.Reply {
	results, err := p.link.Connect(ctx, p.origin, to, []netstate.ServiceKey{service})
	if err != nil || len(results) != 1 {
		return ""
	}
	return map[reachability.State]live.Reply{
		reachability.Reached: live.Accepted, reachability.Refused: live.Refused,
		reachability.Dropped: live.Silent, reachability.RoutedBack: live.RoutedBack,
	}[results[0].State]
}
