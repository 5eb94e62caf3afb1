//go:build kernel

package guard_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

func TestLegacySourceRangesMigrateInOneTransaction(t *testing.T) {
	ns := netlab.New(t)
	g := guardOf(ns)
	ensure(t, g, guard.Settings{Uplink: "eth0"})
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}
	old := &nftables.Set{
		Table: table, Name: "refused4", Interval: true, Concatenation: true,
		KeyType: nftables.MustConcatSetType(nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeIPAddr),
	}
	service := []byte{192, 0, 2, 100, 6, 0, 0, 0, 0, 80, 0, 0}
	element := nftables.SetElement{Key: slices.Concat(service, []byte{10, 0, 0, 0}), KeyEnd: slices.Concat(service, []byte{10, 0, 0, 255})}
	if err := conn.AddSet(old, []nftables.SetElement{element}); err != nil {
		t.Fatal(err)
	}
	conn.AddRule(&nftables.Rule{Table: table, Chain: &nftables.Chain{Table: table, Name: "prerouting"}, Exprs: []expr.Any{
		&expr.Immediate{Register: 1, Data: element.Key}, &expr.Lookup{SourceRegister: 1, SetName: old.Name, SetID: old.ID},
	}})
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}

	before := ns.Generation()
	ensure(t, g, guard.Settings{Uplink: "eth0"})
	if got := ns.Generation() - before; got != 1 {
		t.Errorf("the migration took %d transactions, want 1", got)
	}
	want := netstate.GuardKey{VIP: netip.MustParseAddr("192.0.2.100"), Protocol: netstate.TCP, Port: 80, Refused: "10.0.0.0-10.0.0.255"}
	if entries, err := g.List(t.Context()); err != nil || !slices.Equal(entries, []netstate.GuardKey{want}) {
		t.Errorf("List = %v, %v, want %v", entries, err, want)
	}
	if _, err := conn.GetSetByName(table, old.Name); err == nil {
		t.Error("the old set was not deleted")
	}
}
