//go:build kernel

package rulesets

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/vipprobe"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/nftables/racks"
	"github.com/lvs-operator/lvs-operator/internal/nftables/untracked"
)

// nodes writes the tables of each configuration. The names are those of the files in testdata.
var nodes = map[string]func(context.Context, *netlab.NS) error{
	"director-dr":           directRouting,
	"director-marks":        firewallMarks,
	"director-nat":          translation,
	"director-ranges":       portRanges,
	"director-few-modules":  fewModules,
	"director-fail-static":  failStatic,
	"director-reachability": reachabilityCounters,
	"node-pods":             routedPods,
	"node-affinity":         affinityAndDiversion,
	"node-traffic":          trafficCounters,
	"director-racks":        otherRacks,
	"director-flow-cache":   cacheTags,
	"director-limits":       connectionLimits,
	"director-egress":       egressReplies,
	"node-egress":           egressSources,
	"host-tunnels":          tunnels,
}

var (
	addr        = netip.MustParseAddr
	vip4        = addr("192.0.2.100")
	vip6        = addr("2001:db8::100")
	peer4       = addr("192.0.2.2")
	peer6       = addr("2001:db8::2")
	peerMAC     = net.HardwareAddr{2, 0, 0, 0, 0, 2}
	refused     = netstate.NewClientRange(addr("10.0.0.0"), addr("10.0.0.99"))
	pod4        = netstate.Backend{Addr: addr("10.244.0.5"), Port: 8080, Weight: 1}
	secondPod4  = netstate.Backend{Addr: addr("10.244.0.6"), Port: 8080, Weight: 1}
	pod6        = netstate.Backend{Addr: addr("fd00::5"), Port: 8080, Weight: 1}
	healthPorts = []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:7958")}
	agentHealth = netip.MustParseAddrPort("127.0.0.1:7961")
	tenPorts    = netstate.PortRange{Protocol: netstate.TCP, First: 1000, Last: 1009}
)

func service(vip netip.Addr, port uint16) netstate.ServiceKey {
	return netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: port}
}

func namespace(ns *netlab.NS) nft.Namespace {
	return nft.Namespace{NetNS: ns.FD(), Timeout: time.Minute}
}

type portMarks struct{}

func (portMarks) Mark(k netstate.GuardKey) uint32 { return nft.MarkPrefix + uint32(k.Port) }
func (portMarks) Learn(netstate.GuardKey, uint32) {}

// pair returns the settings of a director with one peer.
func pair() guard.Settings {
	directors := []net.HardwareAddr{peerMAC}
	return guard.Settings{
		Uplink:    "eth0",
		Directors: &directors,
		Relay:     &guard.Relay{Interface: "eth0", Index: uplinkIndex, Directors: directors, To: map[netip.Addr]netip.Addr{vip4: peer4, vip6: peer6}},
		Sync:      &guard.Sync{Interface: "eth0", Group: addr("224.0.0.81"), Port: 8848, Members: []netip.Addr{peer4}},
		NAT:       &netstate.Translation{},
		Health:    healthPorts,
	}
}

func guardOf(ns *netlab.NS) guard.Guard {
	return guard.Guard{NetNS: ns.FD(), Timeout: time.Minute, Marks: portMarks{}}
}

// director writes a guard for port 80 of both VIPs. The further entries are for TCP on vip4.
func director(ctx context.Context, ns *netlab.NS, settings guard.Settings, entries ...netstate.GuardKey) error {
	for i := range entries {
		entries[i].VIP = vip4
		entries[i].Protocol = netstate.TCP
	}
	for _, vip := range []netip.Addr{vip4, vip6} {
		entries = append(entries, netstate.GuardKey{VIP: vip}, netstate.GuardKey{VIP: vip, Protocol: netstate.TCP, Port: 80})
	}
	_, err := guardOf(ns).Ensure(ctx, settings, func(context.Context) ([]netstate.GuardKey, error) { return entries, nil })
	return err
}

func observe(observer *handshakes.Observer) error {
	defer observer.Close()
	_, err := observer.Waiting()
	return err
}

func directRouting(ctx context.Context, ns *netlab.NS) error {
	return errors.Join(director(ctx, ns, pair()), observe(guardOf(ns).Handshakes()))
}

func firewallMarks(ctx context.Context, ns *netlab.NS) error {
	settings := pair()
	settings.Secondary = []string{"eth1"}
	return director(ctx, ns, settings,
		netstate.GuardKey{Port: 80, Marked: true},
		netstate.GuardKey{Port: 443, Marked: true, For: netstate.ServicePort{Protocol: netstate.TCP, Number: 80}},
		netstate.GuardKey{Port: 80, Stateful: true},
		netstate.GuardKey{Port: 80, Remote: true},
		netstate.GuardKey{Port: 80, Internal: true},
		netstate.GuardKey{Port: 80, Refused: refused},
		netstate.GuardKey{Port: 81, Proxied: true})
}

func withNAT(ports netstate.PortRange) guard.Settings {
	server := addr("198.51.100.5")
	settings := pair()
	settings.NAT = &netstate.Translation{
		Gateways: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/24"), netip.MustParsePrefix("2001:db8:1::1/64")},
		Servers:  []netip.Addr{server, addr("2001:db8:1::5")},
		Replies:  []netstate.ServerPorts{{Addr: server, PortRange: ports}},
	}
	settings.Relay.To[addr("198.51.100.1")] = peer4
	return settings
}

func translation(ctx context.Context, ns *netlab.NS) error {
	settings := withNAT(netstate.PortRange{Protocol: netstate.TCP, First: 8080, Last: 8080})
	settings.Cilium = true
	return director(ctx, ns, settings, netstate.GuardKey{Port: 80, Masqueraded: true})
}

func portRanges(ctx context.Context, ns *netlab.NS) error {
	return director(ctx, ns, withNAT(tenPorts),
		netstate.GuardKey{Port: 1000, EndPort: 1009},
		netstate.GuardKey{Port: 1000, EndPort: 1009, Marked: true},
		netstate.GuardKey{Port: 1000, EndPort: 1009, Refused: refused})
}

func fewModules(ctx context.Context, ns *netlab.NS) error {
	settings := pair()
	settings.Missing = nft.Modules{nft.ModuleConntrack, nft.ModuleFib, nft.ModuleSocket, nft.ModuleDup6}
	return director(ctx, ns, settings)
}

func failStatic(_ context.Context, ns *netlab.NS) error {
	tables := failstatic.Tables(namespace(ns))
	err := tables.Install(failstatic.Settings{
		Interface: "eth0",
		Index:     uplinkIndex,
		MAC:       ethernet.MAC{2, 0, 0, 0, 0, 1},
		Routers:   []netip.Addr{addr("2001:db8:1::1")},
		Macvlans:  []failstatic.Macvlan{{Name: "lo", Index: 1, MAC: ethernet.MAC{2, 0, 0, 0, 0, 3}}},
	})
	vips := []netip.Addr{vip4, vip6}
	return errors.Join(err, tables.Arm("eth0", vips, time.Hour), tables.SetLone("eth0", vips, nil))
}

func reachabilityCounters(ctx context.Context, ns *netlab.NS) error {
	return ns.Do(func() error {
		_, err := vipprobe.ReadCounts(ctx, []netstate.ServiceKey{service(vip4, 80), service(vip6, 80)})
		return err
	})
}

func lastHop(ctx context.Context, ns *netlab.NS, want netstate.LastHop) error {
	want.Delivered = map[netstate.ServiceKey]netstate.Present{}
	for key := range want.Services {
		want.Delivered[key] = netstate.Present{}
	}
	hop := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute, Health: []netip.AddrPort{agentHealth}}
	return errors.Join(hop.Set(ctx, want), observe(hop.Handshakes()))
}

func routedPods(ctx context.Context, ns *netlab.NS) error {
	return lastHop(ctx, ns, netstate.LastHop{Services: map[netstate.ServiceKey]netstate.Backends{
		service(vip4, 80): {Pods: []netstate.Backend{pod4, secondPod4}},
		service(vip6, 80): {Pods: []netstate.Backend{pod6}},
	}})
}

func affinityAndDiversion(ctx context.Context, ns *netlab.NS) error {
	anyPort := []netstate.Backend{{Addr: pod4.Addr, Weight: 1}}
	return lastHop(ctx, ns, netstate.LastHop{
		Services: map[netstate.ServiceKey]netstate.Backends{
			service(vip4, 80):   {Pods: []netstate.Backend{pod4, secondPod4}, Persistence: time.Hour, PersistencePrefix: 24},
			service(vip4, 81):   {Pods: []netstate.Backend{pod4}, Diverted: true, Remote: []netstate.Backend{secondPod4}},
			service(vip4, 82):   {Pods: []netstate.Backend{pod4}, Masqueraded: []netip.Addr{pod4.Addr}, Refused: []netstate.ClientRange{refused}},
			service(vip4, 83):   {Pods: []netstate.Backend{pod4}, Node: true},
			service(vip6, 83):   {Pods: []netstate.Backend{pod6}, Node: true},
			service(vip4, 1000): {Pods: anyPort, Stateless: true, Persistence: time.Hour, PersistencePrefix: 32},
			service(vip6, 80):   {Pods: []netstate.Backend{pod6}, Diverted: true, Persistence: time.Hour, PersistencePrefix: 128},
		},
		Ports:     netstate.ServicePorts{service(vip4, 1000): {tenPorts}},
		Tunneled:  map[netip.Addr]uint16{vip4: 1440},
		Returning: []string{"eth0", "eth1"},
		Bridged:   []netip.Addr{addr("192.0.2.50")},
	})
}

func trafficCounters(_ context.Context, ns *netlab.NS) error {
	return lasthop.Counters(namespace(ns)).Set([]netstate.DestinationKey{
		{Service: service(vip4, 80), Addr: pod4.Addr, Port: pod4.Port},
		{Service: service(vip4, 1000), Addr: pod4.Addr, Port: 1000},
		{Service: service(vip6, 80), Addr: pod6.Addr, Port: pod6.Port},
	}, netstate.ServicePorts{service(vip4, 1000): {tenPorts}})
}

func tunnels(ctx context.Context, ns *netlab.NS) error {
	return lasthop.TunnelFilter(namespace(ns)).Set(ctx, lasthop.TunnelRules{
		VIPs:      []netip.Addr{vip4, vip6},
		Directors: []netip.Addr{peer4, peer6},
		Exclusive: []string{"tunl0"},
		Networks:  []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")},
		MSS4:      1440,
		MSS6:      1400,
	})
}

func otherRacks(_ context.Context, ns *netlab.NS) error {
	nodes := map[netip.Addr]netip.Addr{netstate.DeliveryAddress(peer4): peer4, netstate.DeliveryAddress(peer6): peer6}
	return racks.Tunnels(namespace(ns)).Set(nodes, false)
}

func cacheTags(_ context.Context, ns *netlab.NS) error {
	return untracked.Tagger(namespace(ns)).Set([]string{"eth0"})
}

func connectionLimits(ctx context.Context, ns *netlab.NS) error {
	settings := pair()
	settings.Features = guard.Limited
	err := director(ctx, ns, settings)
	limit := netstate.Limit{PerSecond: 500, Of: netstate.ServicePort{Protocol: netstate.TCP, Number: 80}}
	for _, vip := range []netip.Addr{vip4, vip6} {
		entry := netstate.GuardKey{VIP: vip, Protocol: netstate.TCP, Port: 80, Limit: limit}
		perClient := entry
		perClient.Port, perClient.Limit.Of.Number, perClient.Limit.PerClient = 443, 443, 20
		for _, k := range []netstate.GuardKey{entry, perClient} {
			err = errors.Join(err, guardOf(ns).Change(ctx, netstate.GuardChange{Verb: netstate.Add, Entry: k}))
		}
	}
	return err
}

var sourcePorts = netstate.SourcePorts{First: 4096, Last: 8191}

func egressReplies(ctx context.Context, ns *netlab.NS) error {
	settings := pair()
	settings.Egress = &[]netstate.EgressReturn{
		{VIP: vip4, Ports: sourcePorts, Delivery: netstate.DeliveryAddress(peer4)},
		{VIP: vip6, Ports: sourcePorts, Delivery: netstate.DeliveryAddress(peer6)},
	}
	return director(ctx, ns, settings)
}

func egressSources(ctx context.Context, ns *netlab.NS) error {
	pods := netstate.AddrRanges{{First: addr("10.244.0.0"), Last: addr("10.244.255.255")}, {First: addr("fd00::"), Last: addr("fd00::ffff")}}
	served := []netstate.ServedPorts{{Pod: netstate.SourcePorts{First: 1053, Last: 1053}, VIP: netstate.SourcePorts{First: 53, Last: 53}}}
	source := netstate.EgressSource{Ports: sourcePorts, Except: pods, Served: served, Mark: netstate.ReplyMark}
	return lastHop(ctx, ns, netstate.LastHop{Egress: netstate.Egress{
		Sources:     map[netip.Addr]netstate.EgressSource{vip4: source, vip6: source},
		Pods:        map[netip.Addr]netip.Addr{pod4.Addr: vip4, pod6.Addr: vip6},
		Internal:    []netip.Addr{peer4, peer6},
		PodNetworks: pods,
		Known:       []netip.Addr{secondPod4.Addr},
	}})
}
