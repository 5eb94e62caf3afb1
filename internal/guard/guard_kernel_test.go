//go:build kernel

package guard_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/guard"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// marks gives a marked service its port as mark.
type marks map[netstate.GuardKey]uint32

func (marks) Mark(k netstate.GuardKey) uint32 { return guard.MarkPrefix | uint32(k.Port) }

func (m marks) Learn(k netstate.GuardKey, mark uint32) { m[k] = mark }

func guardOf(ns *netlab.NS) guard.Guard {
	return guard.Guard{NetNS: ns.FD(), Timeout: time.Minute, Marks: marks{}}
}

func nothing(context.Context) ([]netstate.GuardKey, error) { return nil, nil }

func ensure(t *testing.T, g guard.Guard, s guard.Settings) {
	t.Helper()
	if _, err := g.Ensure(t.Context(), s, nothing); err != nil {
		t.Fatal(err)
	}
}

// generation counts the transactions of a namespace (NFT_MSG_GETGEN).
func generation(t *testing.T, ns *netlab.NS) uint32 {
	t.Helper()
	conn, err := mdnetlink.Dial(unix.NETLINK_NETFILTER, &mdnetlink.Config{NetNS: ns.FD()})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	const getGeneration = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN
	answers, err := conn.Execute(mdnetlink.Message{
		Header: mdnetlink.Header{Type: getGeneration, Flags: mdnetlink.Request}, Data: make([]byte, 4),
	})
	if err != nil || len(answers) != 1 {
		t.Fatalf("asking for the generation: %v, %v", answers, err)
	}
	attributes, err := mdnetlink.NewAttributeDecoder(answers[0].Data[4:])
	if err != nil {
		t.Fatal(err)
	}
	for attributes.Next() {
		if attributes.Type() == unix.NFTA_GEN_ID {
			return binary.BigEndian.Uint32(attributes.Bytes())
		}
	}
	t.Fatal("there is no generation")
	return 0
}

var (
	vip    = netip.MustParseAddr("192.0.2.100")
	uplink = guard.Settings{Uplink: "eth0", Directors: &[]net.HardwareAddr{{2, 0, 0, 0, 0, 1}}}
)

func port(n int) netstate.GuardKey {
	return netstate.GuardKey{VIP: vip, Protocol: netstate.TCP, Port: uint16(n)}
}

func TestManyEntriesAreOneTransaction(t *testing.T) {
	const services = 600 // more than one message takes
	ns := netlab.New(t)
	g := guardOf(ns)
	add := make([]netstate.GuardChange, 0, 2*services+1)
	add = append(add, netstate.GuardChange{Verb: netstate.Add, Entry: netstate.GuardKey{VIP: vip}})
	for n := range services {
		marked := port(n + 1)
		marked.Marked = true
		add = append(add, netstate.GuardChange{Verb: netstate.Add, Entry: port(n + 1)}, netstate.GuardChange{Verb: netstate.Add, Entry: marked})
	}
	if err := g.Change(t.Context(), add...); !errors.Is(err, guard.ErrGone) {
		t.Errorf("without a table: %v, want ErrGone", err)
	}
	ensure(t, g, uplink)
	before := generation(t, ns)
	if err := g.Change(t.Context(), add...); err != nil {
		t.Fatal(err)
	}
	if after := generation(t, ns); after != before+1 {
		t.Errorf("%d transactions, want 1", after-before)
	}
	if there, err := g.List(t.Context()); err != nil || len(there) != len(add) {
		t.Errorf("the table has %d entries, %v, want %d", len(there), err, len(add))
	}

	// One that is gone already keeps no other from going, and the last word counts.
	var last []netstate.GuardChange
	for n := range services {
		last = append(last, netstate.GuardChange{Verb: netstate.Del, Entry: port(n + 2)})
	}
	last = append(last, netstate.GuardChange{Verb: netstate.Add, Entry: port(7)})
	if err := g.Change(t.Context(), last...); err != nil {
		t.Fatal(err)
	}
	there, err := g.Read(t.Context(), func(yield func(netstate.GuardKey) bool) {
		for n := range services + 1 {
			if !yield(port(n + 1)) {
				return
			}
		}
	})
	want := map[netstate.GuardKey]netstate.Present{port(1): {}, port(7): {}}
	if diff := cmp.Diff(want, there, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" || err != nil {
		t.Errorf("%v, entries (-want +got):\n%s", err, diff)
	}
}

// TestATableOfAnEarlierVersionIsTakenOverInOneTransaction has the table that directors
// of 00d803c left, with rules that say something else.
func TestATableOfAnEarlierVersionIsTakenOverInOneTransaction(t *testing.T) {
	ns := netlab.New(t)
	g := guardOf(ns)
	leaveEarlierTable(t, ns)
	before := generation(t, ns)
	if _, err := g.Ensure(t.Context(), uplink, func(context.Context) ([]netstate.GuardKey, error) {
		t.Error("the entries are taken for gone")
		return nil, nil
	}); err != nil {
		t.Fatal(err)
	}
	if after := generation(t, ns); after != before+1 {
		t.Errorf("%d transactions, want 1", after-before)
	}
	there, err := g.List(t.Context())
	if err != nil || len(there) != 3 {
		t.Errorf("the table has %v, %v, want the three entries that were there", there, err)
	}
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"prerouting", "output", "mark", "unmark", "reveal"} {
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

// leaveEarlierTable makes the sets and chains of 00d803c, with a rule that drops nothing
// in each chain, and the entries of one marked service.
func leaveEarlierTable(t *testing.T, ns *netlab.NS) {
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

// TestTheTableOfPodsFollowsChanges has services with pods come, change and go: each change is
// one transaction, and a table that somebody deleted comes back whole.
func TestTheTableOfPodsFollowsChanges(t *testing.T) {
	ns := netlab.New(t)
	hop := &guard.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
	service := func(n int) netstate.ServiceKey {
		return netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: uint16(n)}
	}
	state := func(services, pods int) netstate.LastHop {
		h := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
		for n := range services {
			h.Delivered[service(n+1)] = netstate.Present{}
			var backends netstate.Backends
			for p := range pods {
				backends.Pods = append(backends.Pods, netstate.Backend{Addr: netip.AddrFrom4([4]byte{10, 244, byte(p >> 8), byte(p)}), Port: 8080, Weight: 1})
			}
			h.Services[service(n+1)] = backends
		}
		return h
	}
	set := func(want netstate.LastHop) {
		t.Helper()
		if err := hop.Set(t.Context(), want); err != nil {
			t.Fatal(err)
		}
	}
	chains := func() int {
		conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
		if err != nil {
			t.Fatal(err)
		}
		all, err := conn.ListChains()
		if err != nil {
			t.Fatal(err)
		}
		return len(all)
	}
	set(state(0, 0))
	if n := chains(); n != 0 {
		t.Errorf("a table without anything in it has %d chains", n)
	}
	set(state(1, 1))
	base := chains() - 1
	for _, step := range []struct{ services, pods int }{{1000, 3}, {40, 1}, {40, 500}, {39, 500}, {39, 500}, {3, 2}} {
		before := generation(t, ns)
		set(state(step.services, step.pods))
		if n := chains(); n != base+step.services {
			t.Errorf("%d services have %d chains", step.services, n-base)
		}
		if after := generation(t, ns); after > before+1 {
			t.Errorf("%d transactions, want 1 at most", after-before)
		}
	}
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	conn.FlushRuleset()
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	set(state(3, 2))
	if n := chains(); n != base+3 {
		t.Errorf("after a flush %d services have chains, want 3", n-base)
	}
	// Services share their VIP and their pods: what one gives up another may need.
	if n := elements(t, ns, "askers4"); n != 2 {
		t.Errorf("%d pods may ask themselves, want 2", n)
	}
	set(state(2, 1))
	if vips, askers := elements(t, ns, "vips4"), elements(t, ns, "askers4"); vips != 1 || askers != 1 {
		t.Errorf("%d VIPs and %d pods are in the table, want 1 of each", vips, askers)
	}
	set(state(0, 0))
	if n := chains(); n != 0 {
		t.Errorf("%d chains are left", n)
	}
}

// elements counts those of a set of the pods' table.
func elements(t *testing.T, ns *netlab.NS, set string) int {
	t.Helper()
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	table := &nftables.Table{Name: "lvs-operator-pods", Family: nftables.TableFamilyINet}
	all, err := conn.GetSetElements(&nftables.Set{Table: table, Name: set})
	if err != nil {
		t.Fatal(err)
	}
	return len(all)
}

// BenchmarkOnePodChanges has a pod come to one service and leave it, beside so many others. Each
// has five pods.
func BenchmarkOnePodChanges(b *testing.B) {
	for _, services := range []int{10, 1000} {
		b.Run(fmt.Sprintf("services=%d", services), func(b *testing.B) {
			hop := &guard.LastHop{NetNS: netlab.New(b).FD(), Timeout: time.Minute}
			var states [2]netstate.LastHop
			for more := range states {
				states[more] = netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
				for n := range services {
					service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: uint16(n + 1)}
					pods := 5
					if n == services/2 {
						pods += more
					}
					var backends netstate.Backends
					for p := range pods {
						backends.Pods = append(backends.Pods, netstate.Backend{Addr: netip.AddrFrom4([4]byte{10, 244, byte(n >> 5), byte(n<<3 + p)}), Port: 8080, Weight: 1})
					}
					states[more].Delivered[service], states[more].Services[service] = netstate.Present{}, backends
				}
			}
			// The first writes the whole table.
			if err := hop.Set(b.Context(), states[1]); err != nil {
				b.Fatal(err)
			}
			for i := 0; b.Loop(); i++ {
				if err := hop.Set(b.Context(), states[i%2]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestTheTableOfPodsLeavesNoTableBehind(t *testing.T) {
	ns := netlab.New(t)
	hop := &guard.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 80}
	if err := hop.Set(t.Context(), netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}}); err != nil {
		t.Fatal(err)
	}
	if err := hop.Remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	if tables, err := conn.ListTables(); err != nil || len(tables) > 0 {
		t.Errorf("%d tables are left (%v)", len(tables), err)
	}
}
