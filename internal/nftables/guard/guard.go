// Package guard keeps the nftables table round the virtual IP addresses of one
// network namespace: what reaches IPVS, what is tracked, what is dropped.
//
// table.go shows all of the table: its sets, and its chains in the order in which a
// packet meets them. The rules of each purpose are in a file of their own; a new
// purpose is a file, and a line in table.go. entries.go changes the table's content.
// Package nft has the building blocks of rules, and writes the table.
//
// The package knows nothing of IPVS's services but the entries that it is given, and
// nothing of what is wanted but its Settings.
package guard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Guard works on the table of one network namespace. It remembers nothing. Calls of
// Ensure and Remove must take turns; the others may come at any time.
type Guard struct {
	// NetNS is an open network namespace; 0 is the process's own.
	NetNS int
	// Timeout is how long the kernel may take for one exchange.
	Timeout time.Duration
	// Marks are those of marked services.
	Marks Marks
}

// Marks says which firewall mark each marked service has.
type Marks interface {
	// Mark returns the mark of an entry's service, the same one each time.
	Mark(netstate.GuardKey) uint32
	// Learn is told the mark that the table has for an entry.
	Learn(k netstate.GuardKey, mark uint32)
}

// Settings are what the table is made of besides its entries. Nil is for what nobody
// has decided yet: the rules of an earlier process stay.
type Settings struct {
	// Uplink is the name of the announcement interface, as the kernel has it: nftables
	// knows no alternative names.
	Uplink string
	// Links are the names of other interfaces by which packets from a VIP come in.
	Links []string
	// Directors are the MAC addresses of the pool's other directors.
	Directors *[]net.HardwareAddr
	Relay     *Relay
	Sync      *Sync
	// Missing are the modules that the kernel lacks. The table omits the rules that need them.
	Missing nft.Modules
}

func (g Guard) namespace() nft.Namespace { return nft.Namespace{NetNS: g.NetNS, Timeout: g.Timeout} }

// MissingModules returns the modules of nftables that the kernel does not have and cannot load.
func (g Guard) MissingModules(ctx context.Context) (nft.Modules, error) {
	return g.namespace().MissingModules(ctx)
}

// Ensure brings the table about as the settings want it. Rules that are as they should
// be are left alone; else all of them are replaced in one transaction, so that a table
// of another version is taken over without a gap. Of the sets only elements change that
// have to.
//
// A table that is made anew gets the entries that entries returns in the same
// transaction. With entries that came one by one, VIPs without their services would be
// dropped meanwhile. Ensure returns those that it added.
func (g Guard) Ensure(
	ctx context.Context, want Settings, entries func(context.Context) ([]netstate.GuardKey, error),
) ([]netstate.GuardKey, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := describe(want)
	conn, err := g.namespace().Connect()
	if err != nil {
		return nil, err
	}
	rules, elements := t.HasRules(conn), t.Compare(conn)
	if rules && elements {
		return nil, nil
	}
	if rules {
		t.Chains = nil
	}
	var added []netstate.GuardKey
	if !exists(conn) {
		if added, err = entries(ctx); err != nil {
			return nil, fmt.Errorf("building the guard: %w", err)
		}
		for _, k := range added {
			for name, element := range g.elements(k) {
				put(&t, name, element)
			}
		}
	}
	conn.AddTable(inetTable())
	for _, f := range nft.Families {
		conn.AddTable(familyTable(f))
	}
	if err := t.Build(conn); err != nil {
		return nil, fmt.Errorf("building the guard: %w", err)
	}
	if err := queueRestrictions(conn, added, !rules); err != nil {
		return nil, fmt.Errorf("building the guard: %w", err)
	}
	if err := conn.Flush(); err != nil {
		return nil, fmt.Errorf("building the guard: %w", nft.OrNoNftables(err))
	}
	return added, nil
}

// queueRestrictions queues the refused clients among the entries of a new table. If the rules are
// replaced, it also converts the refused clients of an earlier version.
func queueRestrictions(conn *nftables.Conn, entries []netstate.GuardKey, replacesRules bool) error {
	if replacesRules {
		earlier, err := takeOverRefused(conn)
		if err != nil {
			return err
		}
		entries = slices.Concat(entries, earlier)
	}
	wanted := make(map[netstate.GuardKey]bool, len(entries))
	for _, k := range entries {
		wanted[k] = true
	}
	var none restrictions
	return none.queue(conn, none.with(wanted))
}

// exists says whether there is a guard. A set is asked for because the library keeps no
// errno of a dump.
func exists(conn *nftables.Conn) bool {
	_, err := conn.GetSetByName(inetTable(), "vips4")
	return err == nil
}

// Remove takes the whole table away. That there is none is no error.
func (g Guard) Remove(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	conn, err := g.namespace().Connect()
	if err != nil {
		return err
	}
	for _, family := range []nftables.TableFamily{nftables.TableFamilyINet, nftables.TableFamilyIPv4, nftables.TableFamilyIPv6} {
		conn.DelTable(&nftables.Table{Name: tableName, Family: family})
		err = conn.Flush()
		// A kernel that has no nftables has no guard either.
		if err != nil && !errors.Is(nft.OrNoNftables(err), nft.ErrNoNftables) {
			return fmt.Errorf("removing the guard: %w", err)
		}
	}
	return nil
}
