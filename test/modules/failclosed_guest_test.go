//go:build kernel

package modules

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func (d *director) changeNFTables(change func(*nftables.Conn) error) {
	d.t.Helper()
	conn, err := nftables.New(nftables.WithNetNSFd(d.ns.FD()))
	if err == nil {
		err = errors.Join(change(conn), conn.Flush())
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *director) flushRuleset() {
	d.t.Helper()
	d.changeNFTables(func(conn *nftables.Conn) error { conn.FlushRuleset(); return nil })
}

// rangeChains lists the guard's chains that refuse clients.
func (d *director) rangeChains() (chains []*nftables.Chain) {
	d.t.Helper()
	d.changeNFTables(func(conn *nftables.Conn) (err error) {
		chains, err = conn.ListChains()
		return err
	})
	return slices.DeleteFunc(chains, func(c *nftables.Chain) bool { return !strings.HasPrefix(c.Name, "refuse-") })
}

// obstruct creates a base chain with the name of a chain, so that the kernel rejects jumps to it.
func (d *director) obstruct(chain *nftables.Chain) {
	d.t.Helper()
	chain.Type, chain.Hooknum, chain.Priority = nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityFilter
	d.changeNFTables(func(conn *nftables.Conn) error { conn.AddChain(chain); return nil })
}

// proxy translates tracked packets to an address of the node, as kube-proxy does.
func (d *director) proxy(address string) {
	d.t.Helper()
	d.ns.ServeTCP(":80", "proxy")
	d.changeNFTables(func(conn *nftables.Conn) error {
		table := conn.AddTable(&nftables.Table{Name: "proxy", Family: nftables.TableFamilyIPv4})
		chain := conn.AddChain(&nftables.Chain{
			Table: table, Name: "services", Type: nftables.ChainTypeNAT, Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityNATDest,
		})
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
			&expr.Immediate{Register: 1, Data: netip.MustParseAddr(address).AsSlice()},
			&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1},
		}})
		return nil
	})
}

func TestAServiceClosesIfTheKernelRejectsItsSourceRanges(t *testing.T) {
	for name, service := range map[string]string{"forwarded by IPVS": web, "left to the cluster's proxy": proxied} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			d := l.director("192.0.2.2").prepare()
			d.proxy("192.0.2.2")
			d.mustProgram(base + service + ranges)
			chains := d.rangeChains()
			d.mustProgram(base + service)
			if left := d.rangeChains(); len(chains) != 1 || len(left) != 0 {
				t.Fatalf("the guard has %d chains with source ranges and %d without, want 1 and 0", len(chains), len(left))
			}
			l.wantWeb(true, true)

			d.obstruct(chains[0])
			if err := d.program(base + service + ranges).ServiceErrors[webService]; !errors.Is(err, programmer.ErrSourceRangesNotEnforced) {
				t.Errorf("port 80 is refused with %v, want ErrSourceRangesNotEnforced", err)
			}
			l.wantWeb(false, false)
			l.wantEcho()
		})
	}
}

func TestARebuiltGuardRefusesClientsFromItsFirstTransaction(t *testing.T) {
	l := newLab(t)
	d := l.director("192.0.2.2").prepare()
	d.mustProgram(base + web + ranges)
	d.worker.Forget() // The worker would repair it a moment later.
	d.flushRuleset()
	// A director lists its keys before it rebuilds the guard.
	if _, err := d.kernel.Keys(t.Context()); err != nil {
		t.Fatal(err)
	}
	d.prepare()
	l.wantWeb(true, false)
}

func TestAServiceClosesIfTheGuardCannotBeRebuilt(t *testing.T) {
	l := newLab(t)
	d := l.director("192.0.2.2").prepare()
	d.mustProgram(base + web + ranges)
	// A set with the guard's name but another type makes all the director's transactions fail.
	d.changeNFTables(func(conn *nftables.Conn) error {
		conn.FlushRuleset()
		table := conn.AddTable(&nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet})
		return conn.AddSet(&nftables.Set{Table: table, Name: "marks4", KeyType: nftables.TypeIPAddr}, nil)
	})
	if d.tryPrepare() == nil {
		t.Fatal("the guard was rebuilt")
	}
	d.worker.EnqueueAll()
	eventually(t, "closing port 80", func() error { return l.client.RefusedTo("tcp", refused, vip+":80") })
	l.wantEcho()

	d.flushRuleset()
	d.prepare().awaitProgrammed()
	l.wantWeb(true, false)
}
