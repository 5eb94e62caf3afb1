package guard

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// portMarks derives a service's mark from its port.
type portMarks struct{}

func (portMarks) Mark(k netstate.GuardKey) uint32 { return nft.MarkPrefix | uint32(k.Port) }
func (portMarks) Learn(netstate.GuardKey, uint32) {}

// restrictedService returns the entries of a VIP with one marked port, which has a limit and refuses some clients.
func restrictedService(vip string) []netstate.GuardKey {
	port := netstate.GuardKey{VIP: netip.MustParseAddr(vip), Protocol: netstate.TCP, Port: 80}
	marked, refused, limited := port, port, port
	marked.Marked = true
	refused.Refused = netstate.NewClientRange(netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.9"))
	limited.Limit = netstate.Limit{PerSecond: 10, Of: netstate.ServicePort{Protocol: port.Protocol, Number: port.Port}}
	return []netstate.GuardKey{{VIP: port.VIP}, port, marked, refused, limited}
}

func TestFailedRequests(t *testing.T) {
	g := Guard{Timeout: time.Minute, Marks: portMarks{}}
	old, current := restrictedService("192.0.2.1"), restrictedService("192.0.2.2")
	ensure := func(uplink string, entries []netstate.GuardKey) func() error {
		settings := Settings{Uplink: uplink, Directors: &[]net.HardwareAddr{{2, 0, 0, 0, 0, 1}}}
		return func() error {
			_, err := g.Ensure(t.Context(), settings, func(context.Context) ([]netstate.GuardKey, error) { return entries, nil })
			return err
		}
	}
	change := func(verb netstate.Verb, entries []netstate.GuardKey) func() error {
		var changes []netstate.GuardChange
		for _, k := range entries {
			changes = append(changes, netstate.GuardChange{Verb: verb, Entry: k})
		}
		return func() error { return g.Change(t.Context(), changes...) }
	}
	onExisting := func(operation func() error) faults.Scenario {
		return func(n *faults.Node) func() error {
			n.Must(ensure("eth0", old)())
			// These keep rules and objects that no packet needs.
			n.BestEffort = []string{"guard.Features.withExisting", "guard.restrictions.deleteUnused", "guard.deleteUnusedLimits"}
			return operation
		}
	}
	// reading requires that a read which reports no error is complete.
	reading := func(read func() (count int, _ error)) faults.Scenario {
		return func(n *faults.Node) func() error {
			n.Must(ensure("eth0", old)())
			// A limit that cannot be read counts as missing, so it is written again.
			n.BestEffort = []string{"nft.Table.HasRules"}
			var count int
			n.Observe = func() any { return count }
			return func() (err error) { count, err = read(); return err }
		}
	}
	for name, scenario := range map[string]faults.Scenario{
		"create": func(*faults.Node) func() error { return ensure("eth0", current) },
		"replace a saved copy": func(n *faults.Node) func() error {
			n.Must(ensure("eth0", old)())
			n.MakeTablesDormant()
			return ensure("eth0", current)
		},
		"change the settings": onExisting(ensure("eth1", nil)),
		"add entries":         onExisting(change(netstate.Add, current)),
		"delete entries":      onExisting(change(netstate.Del, old)),
		"remove":              onExisting(func() error { return g.Remove(t.Context()) }),
		"list":                reading(func() (int, error) { all, err := g.List(t.Context()); return len(all), err }),
		"read":                reading(func() (int, error) { all, err := g.Read(t.Context(), slices.Values(old)); return len(all), err }),
	} {
		t.Run(name, func(t *testing.T) { faults.Sweep(t, scenario) })
	}
}
