package handshakes

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// expiryMargin selects the elements that are left to expire. One that expired between a dump and its removal
// would fail the whole transaction, and a full set loses several each second.
const expiryMargin = 10 * time.Second

// ForgetClients removes the remembered clients of the matching ports. It installs no rules,
// and may run concurrently with the other methods.
func (o *Observer) ForgetClients(matches func(port netip.AddrPort) bool) error {
	conn, done, err := o.namespace.Session()
	if err != nil {
		return err
	}
	defer done()
	for _, f := range nft.Families {
		s := admitted.in(o.table, f)
		if !nft.HasSet(conn, s) {
			continue
		}
		elements, err := conn.GetSetElements(s)
		if err != nil {
			return fmt.Errorf("reading the set %s: %w", s.Name, err)
		}
		var remove []nftables.SetElement
		for _, element := range elements {
			wellFormed := len(element.Key) == 2*int(f.AddressLen)+4
			removable := wellFormed && element.Expires > expiryMargin
			if removable && matches(decodePort(element.Key, f)) {
				remove = append(remove, nftables.SetElement{Key: element.Key})
			}
		}
		if err := nft.QueueElements(conn, s, remove, nil); err != nil {
			return err
		}
	}
	return conn.Flush()
}
