package nft

import (
	"fmt"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// Administrators save their firewall with "nft list ruleset", and load it with "nft -f" at boot. The
// copy of a table must not make that file fail, and must not act: its pods and VIPs are outdated, and
// nft does not list every match. nftables has no flag for this. It does print strings verbatim, so
// the constants below read as syntax when a listing is loaded. They affect only their own table.
const (
	// dormantComment closes its chain, marks the table as dormant, and opens the chain again.
	dormantComment = `only a copy that nft -f loads is dormant"; }; flags dormant; chain saved-copy { #`
	// rehookComment replaces the hook of its chain.
	rehookComment = `a copy needs no device"; type filter hook ingress device "lo" priority 0; #`
	// skipName turns the rest of its line into a comment. No interface can have a name with a space.
	skipName = `-" #`
)

// NewTable returns a Table that creates tables whose saved copies are dormant.
func NewTable(tables ...*nftables.Table) Table {
	t := Table{create: tables}
	for _, table := range tables {
		t.AddChain(table, ChainSpec{Name: "saved-copy"}, NewRule(dormantComment, Accept()))
	}
	return t
}

// SkipInCopies matches every packet, and makes "nft -f" ignore the rest of the rule. It must precede
// whatever nft can list but not load, such as the lookup of a raw field in a set of addresses.
func SkipInCopies() Expr { return OIFName.IsNot(skipName) }

// AcceptAtIngress is the last rule of an ingress chain. It lets a copy load before the device exists.
func AcceptAtIngress() Rule { return NewRule(rehookComment, Accept()) }

// dormantFlag has both byte orders, because google/nftables 0.3.0 decodes the flags in that of the host.
const dormantFlag = unix.NFT_TABLE_F_DORMANT | unix.NFT_TABLE_F_DORMANT<<24

// IsCopy reports whether a table exists and is dormant.
func IsCopy(conn *nftables.Conn, table *nftables.Table) (bool, error) {
	found, err := conn.ListTableOfFamily(table.Name, table.Family)
	if err != nil && !isAbsent(err) {
		return false, fmt.Errorf("looking up the nftables table %s: %w", table.Name, err)
	}
	return err == nil && found.Flags&dormantFlag != 0, nil
}

// DeleteCopies deletes those of the tables that are dormant. Writing to one would activate it.
func DeleteCopies(conn *nftables.Conn, tables ...*nftables.Table) error {
	for _, table := range tables {
		isCopy, err := IsCopy(conn, table)
		if err != nil {
			return err
		}
		if isCopy {
			conn.DelTable(table)
		}
	}
	if err := conn.Flush(); err != nil {
		return fmt.Errorf("deleting the saved copy of a table: %w", err)
	}
	return nil
}
