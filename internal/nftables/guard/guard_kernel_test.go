//go:build kernel

package guard_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// marks derives a service's mark from its port.
type marks map[netstate.GuardKey]uint32

func (marks) Mark(k netstate.GuardKey) uint32 { return nft.MarkPrefix | uint32(k.Port) }

func (m marks) Learn(k netstate.GuardKey, mark uint32) { m[k] = mark }

func guardOf(ns *netlab.NS) guard.Guard {
	return guard.Guard{NetNS: ns.FD(), Timeout: time.Minute, Marks: marks{}}
}

func noEntries(context.Context) ([]netstate.GuardKey, error) { return nil, nil }

func ensure(t *testing.T, g guard.Guard, s guard.Settings) {
	t.Helper()
	if _, err := g.Ensure(t.Context(), s, noEntries); err != nil {
		t.Fatal(err)
	}
}

var (
	vip    = netip.MustParseAddr("192.0.2.100")
	uplink = guard.Settings{Uplink: "eth0", Directors: &[]net.HardwareAddr{{2, 0, 0, 0, 0, 1}}}
)

func port(n int) netstate.GuardKey {
	return netstate.GuardKey{VIP: vip, Protocol: netstate.TCP, Port: uint16(n)}
}

func TestChangeUsesOneTransaction(t *testing.T) {
	const services = 600 // Needs several messages.
	ns := netlab.New(t)
	g := guardOf(ns)
	add := make([]netstate.GuardChange, 0, 2*services+1)
	add = append(add, netstate.GuardChange{Verb: netstate.Add, Entry: netstate.GuardKey{VIP: vip}})
	for n := range services {
		marked := port(n + 1)
		marked.Marked = true
		add = append(add, netstate.GuardChange{Verb: netstate.Add, Entry: port(n + 1)}, netstate.GuardChange{Verb: netstate.Add, Entry: marked})
	}
	if err := g.Change(t.Context(), add...); !errors.Is(err, guard.ErrNoTable) {
		t.Errorf("Change() without a table = %v, want ErrNoTable", err)
	}
	ensure(t, g, uplink)
	before := ns.Generation()
	if err := g.Change(t.Context(), add...); err != nil {
		t.Fatal(err)
	}
	if after := ns.Generation(); after != before+1 {
		t.Errorf("%d transactions, want 1", after-before)
	}
	if existing, err := g.List(t.Context()); err != nil || len(existing) != len(add) {
		t.Errorf("the table has %d entries, %v, want %d", len(existing), err, len(add))
	}

	// A missing entry does not block other deletions, and the last change to an entry wins.
	var last []netstate.GuardChange
	for n := range services {
		last = append(last, netstate.GuardChange{Verb: netstate.Del, Entry: port(n + 2)})
	}
	last = append(last, netstate.GuardChange{Verb: netstate.Add, Entry: port(7)})
	if err := g.Change(t.Context(), last...); err != nil {
		t.Fatal(err)
	}
	existing, err := g.Read(t.Context(), func(yield func(netstate.GuardKey) bool) {
		for n := range services + 1 {
			if !yield(port(n + 1)) {
				return
			}
		}
	})
	want := map[netstate.GuardKey]netstate.Present{port(1): {}, port(7): {}}
	if diff := cmp.Diff(want, existing, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" || err != nil {
		t.Errorf("%v, entries (-want +got):\n%s", err, diff)
	}
}

// The initial table has the layout of version 00d803c, with different rules.
func TestLegacyTableIsAdoptedInOneTransaction(t *testing.T) {
	ns := netlab.New(t)
	g := guardOf(ns)
	createLegacyTable(t, ns)
	before := ns.Generation()
	if _, err := g.Ensure(t.Context(), uplink, func(context.Context) ([]netstate.GuardKey, error) {
		t.Error("Ensure treated the existing table as missing")
		return nil, nil
	}); err != nil {
		t.Fatal(err)
	}
	if after := ns.Generation(); after != before+1 {
		t.Errorf("%d transactions, want 1", after-before)
	}
	existing, err := g.List(t.Context())
	if err != nil || len(existing) != 3 {
		t.Errorf("List() = %v, %v, want the three existing entries", existing, err)
	}
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"prerouting", "output", "set-mark", "unmark", "reveal"} {
		table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
		rules, err := conn.GetRules(table, &nftables.Chain{Table: table, Name: name})
		if err != nil || len(rules) == 0 {
			t.Errorf("chain %s has %d rules, %v", name, len(rules), err)
		}
		for _, r := range rules {
			if len(r.UserData) == 0 {
				t.Errorf("chain %s has an old rule", name)
			}
		}
	}
}

// createLegacyTable creates the sets and chains of version 00d803c, with a no-op rule in each chain
// and the entries of one marked service.
func createLegacyTable(t *testing.T, ns *netlab.NS) {
	t.Helper()
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	inet := conn.AddTable(&nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet})
	service4 := nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService)
	service6 := nftables.MustConcatSetType(nftables.TypeIP6Addr, nftables.TypeInetProto, nftables.TypeInetService)
	key := append(vip.AsSlice(), 6, 0, 0, 0, 0, 80, 0, 0)
	big := binaryutil.BigEndian
	for i, s := range []struct {
		set      nftables.Set
		elements []nftables.SetElement
	}{
		{nftables.Set{Name: "vips4", KeyType: nftables.TypeIPAddr, KeyByteOrder: big}, []nftables.SetElement{{Key: vip.AsSlice()}}},
		{nftables.Set{Name: "vips6", KeyType: nftables.TypeIP6Addr, KeyByteOrder: big}, nil},
		{nftables.Set{Name: "services4", KeyType: service4, KeyByteOrder: big}, []nftables.SetElement{{Key: key}}},
		{nftables.Set{Name: "services6", KeyType: service6, KeyByteOrder: big}, nil},
		{
			nftables.Set{Name: "marks4", KeyType: service4, KeyByteOrder: big, IsMap: true, DataType: nftables.TypeMark},
			[]nftables.SetElement{{Key: key, Val: binaryutil.NativeEndian.PutUint32(0x4c000007)}},
		},
		{nftables.Set{Name: "marks6", KeyType: service6, KeyByteOrder: big, IsMap: true, DataType: nftables.TypeMark}, nil},
		{nftables.Set{Name: "protocols", KeyType: nftables.TypeInetProto}, []nftables.SetElement{{Key: []byte{6}}, {Key: []byte{17}}, {Key: []byte{132}}}},
		{nftables.Set{Name: "links", KeyType: nftables.TypeIFName}, []nftables.SetElement{{Key: append([]byte("eth0"), make([]byte, 12)...)}}},
		{nftables.Set{Name: "directors", KeyType: nftables.TypeEtherAddr}, []nftables.SetElement{{Key: []byte{2, 0, 0, 0, 0, 9}}}},
		{nftables.Set{Name: "sync", KeyType: nftables.TypeIPAddr, KeyByteOrder: big}, nil},
	} {
		s.set.Table, s.set.ID = inet, uint32(i+1)
		if err := conn.AddSet(&s.set, s.elements); err != nil {
			t.Fatal(err)
		}
	}
	add := func(table *nftables.Table, name string, hook *nftables.ChainHook, priority nftables.ChainPriority) {
		accept := nftables.ChainPolicyAccept
		chain := conn.AddChain(&nftables.Chain{
			Table: table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: &priority, Policy: &accept,
		})
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{&expr.Counter{}}})
	}
	add(inet, "prerouting", nftables.ChainHookPrerouting, -300)
	add(inet, "output", nftables.ChainHookOutput, -300)
	add(inet, "mark", nftables.ChainHookInput, 90)
	add(inet, "unmark", nftables.ChainHookOutput, -310)
	add(inet, "reveal", nftables.ChainHookInput, 100)
	add(inet, "sync", nftables.ChainHookPrerouting, -300)
	for _, family := range []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		add(conn.AddTable(&nftables.Table{Name: "lvs-operator", Family: family}), "input", nftables.ChainHookInput, 101)
	}
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
}
