//go:build kernel

package rulesets

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

func TestUpdatedGuardEqualsRewritten(t *testing.T) {
	updatedNS, rewrittenNS := netlab.New(t), netlab.New(t)
	rapid.Check(t, func(t *rapid.T) {
		updated, rewritten := connect(t, updatedNS), connect(t, rewrittenNS)
		flush(t, updated)
		g := guardOf(updatedNS)
		entries := drawEntries(t)
		ensureGuard(t, g, drawSettings(t), entries)
		// A process keeps the features of all entries that it has added.
		features := guard.FeaturesOf(entries...)
		for range rapid.IntRange(1, 3).Draw(t, "changes") {
			settings := drawSettings(t)
			if sometimes(t, "restart") {
				// A new process knows only its interfaces at first.
				features = 0
				ensureGuard(t, g, guard.Settings{Uplink: settings.Uplink, Secondary: settings.Secondary}, nil)
			}
			entries = drawEntries(t)
			features |= guard.FeaturesOf(entries...)
			settings.Features = features
			ensureGuard(t, g, settings, nil)
			changeEntries(t, g, entries)
			// Only now can the guard drop the rules that the previous entries needed.
			ensureGuard(t, g, settings, nil)

			flush(t, rewritten)
			ensureGuard(t, guardOf(rewrittenNS), settings, entries)
			want, got := contents(t, rewritten), contents(t, updated)
			maps.DeleteFunc(got, func(name string, lines []string) bool {
				_, needed := want[name]
				return !needed && mayRemain(name, lines)
			})
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("the tables differ (-rewritten +updated):\n%s", diff)
			}
		}
	})
}

// mayRemain reports whether the guard may keep an object that a new table lacks. No packet reaches the regular chains and
// sets of a former feature. Their elements would apply again if it returns, and objects of former services would accumulate.
func mayRemain(name string, lines []string) bool {
	kind, name, _ := strings.Cut(name, " ")
	if strings.HasPrefix(name, "refuse-") || strings.HasPrefix(name, "limit-") {
		return false
	}
	// The uplinks are never unknown, so their set is refilled together with the rules that use it.
	isHarmlessSet := kind == "set" && (len(lines) == 0 || strings.HasPrefix(name, "uplink-names"))
	return kind == "chain" || isHarmlessSet
}

// ensureGuard uses the entries only if the table does not exist.
func ensureGuard(t *rapid.T, g guard.Guard, settings guard.Settings, entries []netstate.GuardKey) {
	_, err := g.Ensure(t.Context(), settings, func(context.Context) ([]netstate.GuardKey, error) { return entries, nil })
	must(t, err)
}

// changeEntries applies the difference from the kernel's entries in one transaction.
func changeEntries(t *rapid.T, g guard.Guard, want []netstate.GuardKey) {
	have, err := g.List(t.Context())
	must(t, err)
	var changes []netstate.GuardChange
	for _, k := range have {
		if !slices.Contains(want, k) {
			changes = append(changes, netstate.GuardChange{Verb: netstate.Del, Entry: k})
		}
	}
	for _, k := range want {
		if !slices.Contains(have, k) {
			changes = append(changes, netstate.GuardChange{Verb: netstate.Add, Entry: k})
		}
	}
	must(t, g.Change(t.Context(), changes...))
}

func drawEntries(t *rapid.T) (entries []netstate.GuardKey) {
	for _, service := range drawnServices {
		if !rapid.Bool().Draw(t, "served") {
			continue
		}
		if vip := (netstate.GuardKey{VIP: service.Key.Addr}); !slices.Contains(entries, vip) {
			entries = append(entries, vip)
		}
		entries = append(entries, drawServiceEntries(t, service)...)
	}
	return entries
}

func drawServiceEntries(t *rapid.T, service netstate.ServiceKey) []netstate.GuardKey {
	vip := service.Key.Addr
	first := netstate.ServicePort{Protocol: service.Protocol, Number: service.Port}
	port := netstate.GuardKey{VIP: vip, Protocol: service.Protocol, Port: service.Port}
	if sometimes(t, "range") {
		port.EndPort = port.Port + oneOf[uint16](t, "further ports", 1, 2)
	}
	entries := []netstate.GuardKey{port}
	add := func(qualify func(*netstate.GuardKey)) {
		k := port
		qualify(&k)
		entries = append(entries, k)
	}
	if port.EndPort != 0 || sometimes(t, "marked") {
		add(func(k *netstate.GuardKey) { k.Marked = true })
		if sometimes(t, "remote") {
			add(func(k *netstate.GuardKey) { k.Remote = true })
		}
		if sometimes(t, "stateful") {
			add(func(k *netstate.GuardKey) { k.Stateful = true })
		}
		if sometimes(t, "extra port") {
			entries = append(entries, netstate.GuardKey{VIP: vip, Protocol: port.Protocol, Port: port.Port + 10, Marked: true, For: first})
		}
	} else if sometimes(t, "proxied") {
		add(func(k *netstate.GuardKey) { k.Proxied = true })
	}
	if sometimes(t, "internal") {
		add(func(k *netstate.GuardKey) { k.Internal = true })
	}
	if sometimes(t, "masqueraded") {
		add(func(k *netstate.GuardKey) { k.Masqueraded = true })
	}
	for _, clients := range clientRanges(vip, oneOf(t, "refused", 0, 0, 1, 2, 5, 6)) {
		add(func(k *netstate.GuardKey) { k.Refused = clients })
	}
	// These rates share a set of flows. A limit that needs a larger one keeps the earlier set on purpose.
	if rate := oneOf[uint32](t, "limit", 0, 0, 10, 20); rate > 0 {
		limit := netstate.Limit{PerSecond: rate, PerClient: oneOf[uint32](t, "limit per client", 0, 2, 3), Of: first}
		add(func(k *netstate.GuardKey) { k.Limit = limit })
	}
	return entries
}

// clientRanges returns a few separate ranges in the family of a VIP.
func clientRanges(vip netip.Addr, count int) (ranges []netstate.ClientRange) {
	for i := range count {
		ranges = append(ranges, netstate.NewClientRange(hostFor(vip, 50+20*i), hostFor(vip, 59+20*i)))
	}
	return ranges
}

// drawSettings leaves no setting unknown, so none depends on the previous table.
func drawSettings(t *rapid.T) guard.Settings {
	directors := oneOf(t, "directors", nil, []net.HardwareAddr{{2, 0, 0, 0, 0, 1}}, []net.HardwareAddr{{2, 0, 0, 0, 0, 2}})
	s := guard.Settings{
		Uplink:    oneOf(t, "uplink", "eth0", "bond0"),
		Secondary: oneOf(t, "secondary", nil, []string{"eth1"}, []string{"eth2"}),
		Links:     oneOf(t, "links", nil, []string{"eth3"}),
		Cilium:    sometimes(t, "Cilium"),
		Health:    oneOf(t, "health port", nil, healthPorts),
		Directors: &directors,
		Relay:     &guard.Relay{},
		Sync:      &guard.Sync{},
		NAT:       &netstate.Translation{},
		Egress:    &[]netstate.EgressReturn{},
	}
	vip := oneOf(t, "VIP", drawnServices...).Key.Addr
	peer := hostFor(vip, oneOf(t, "peer", 1, 2))
	if rapid.Bool().Draw(t, "relay") {
		s.Relay = &guard.Relay{
			Interface: s.Uplink, Index: uplinkIndex, Directors: directors,
			To: map[netip.Addr]netip.Addr{vip: peer}, Moving: map[netip.Addr]bool{vip: sometimes(t, "moving")},
		}
	}
	if rapid.Bool().Draw(t, "sync") {
		group := netip.MustParseAddr(oneOf(t, "group", "224.0.0.81", "ff12::e000:51"))
		s.Sync = &guard.Sync{Interface: s.Uplink, Group: group, Port: 8848, Members: []netip.Addr{peer}}
	}
	if rapid.Bool().Draw(t, "NAT") {
		ports := netstate.PortRange{Protocol: netstate.TCP, First: 80, Last: oneOf[uint16](t, "last server port", 80, 90)}
		s.NAT = &netstate.Translation{
			Gateways: oneOf(t, "gateways", nil, []netip.Prefix{netip.PrefixFrom(hostFor(vip, 99), vip.BitLen()-8)}),
			Servers:  []netip.Addr{peer},
			Replies:  []netstate.ServerPorts{{Addr: peer, PortRange: ports}},
		}
	}
	if rapid.Bool().Draw(t, "egress") {
		ports := netstate.SourcePorts{First: 20000, Last: oneOf[uint16](t, "last port", 20100, 20200)}
		s.Egress = &[]netstate.EgressReturn{{VIP: vip, Ports: ports, Delivery: peer}}
	}
	return s
}
