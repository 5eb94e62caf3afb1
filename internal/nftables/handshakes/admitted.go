package handshakes

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// expiryMargin selects the elements that are left to expire. One that expired between a dump and its removal
// would fail the whole transaction, and a full set loses several each second.
const expiryMargin = 10 * time.Second

// ForgetClients removes the remembered clients that match. It installs no rules, and may run concurrently with
// the other methods. If one of them reconnects meanwhile, those of its VIP remain, and the error is ENOENT.
func (o *Observer) ForgetClients(matches func(port netip.AddrPort, connectedAt time.Time) bool) error {
	var failure error
	for _, f := range nft.Families {
		byVIP, err := o.matchingClients(f, matches)
		if err != nil {
			return err
		}
		for _, clients := range byVIP {
			failure = cmp.Or(failure, o.removeClients(f, clients))
		}
	}
	return failure
}

type clientsByVIP map[netip.Addr][]nftables.SetElement

func (o *Observer) matchingClients(f nft.Family, matches func(netip.AddrPort, time.Time) bool) (clientsByVIP, error) {
	conn, done, err := o.namespace.Session()
	if err != nil {
		return nil, err
	}
	defer done()
	byVIP := clientsByVIP{}
	s := admitted.in(o.table, f)
	if !nft.HasSet(conn, s) {
		return byVIP, nil
	}
	now := time.Now()
	elements, err := conn.GetSetElements(s)
	if err != nil {
		return nil, fmt.Errorf("reading the set %s: %w", s.Name, err)
	}
	for _, element := range elements {
		wellFormed := len(element.Key) == 2*int(f.AddressLen)+4
		if !wellFormed || element.Expires <= expiryMargin {
			continue
		}
		port := decodePort(element.Key, f)
		if matches(port, now.Add(element.Expires-admitted.timeout)) {
			byVIP[port.Addr()] = append(byVIP[port.Addr()], nftables.SetElement{Key: element.Key})
		}
	}
	return byVIP, nil
}

// removeClients has its own connection, on which a failed transaction may leave unread replies.
func (o *Observer) removeClients(f nft.Family, clients []nftables.SetElement) error {
	conn, done, err := o.namespace.Session()
	if err != nil {
		return err
	}
	defer done()
	if err := nft.QueueElements(conn, admitted.in(o.table, f), clients, nil); err != nil {
		return err
	}
	return conn.Flush()
}
