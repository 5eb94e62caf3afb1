package handshakes

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// ClientTimeout is how long the kernel remembers that a client has completed a handshake with a port.
const ClientTimeout = time.Hour

// expiryMargin selects the elements that are left to expire. One that expired between a dump and its removal
// would fail the whole transaction, and a full set loses several each second.
const expiryMargin = 10 * time.Second

// PortsWithClients returns the ports of which the kernel remembers a client. It installs no rules,
// and may run concurrently with the other methods.
func (o *Observer) PortsWithClients() (ports []netip.AddrPort, err error) {
	conn, done, err := o.namespace.Session()
	if err != nil {
		return nil, err
	}
	defer done()
	for _, f := range nft.Families {
		byPort, err := o.admittedClients(conn, f)
		if err != nil {
			return nil, err
		}
		for port := range byPort {
			ports = append(ports, port)
		}
	}
	return ports, nil
}

// ForgetClients removes the remembered clients of ports. It installs no rules,
// and may run concurrently with the other methods.
func (o *Observer) ForgetClients(ports []netip.AddrPort) error {
	conn, done, err := o.namespace.Session()
	if err != nil {
		return err
	}
	defer done()
	for _, f := range nft.Families {
		byPort, err := o.admittedClients(conn, f)
		if err != nil {
			return err
		}
		var remove []nftables.SetElement
		for _, port := range ports {
			remove = append(remove, byPort[port]...)
		}
		if err := nft.QueueElements(conn, admitted.in(o.table, f), remove, nil); err != nil {
			return err
		}
	}
	return conn.Flush()
}

func (o *Observer) admittedClients(conn *nftables.Conn, f nft.Family) (map[netip.AddrPort][]nftables.SetElement, error) {
	byPort := map[netip.AddrPort][]nftables.SetElement{}
	s := admitted.in(o.table, f)
	if !nft.HasSet(conn, s) {
		return byPort, nil
	}
	elements, err := conn.GetSetElements(s)
	if err != nil {
		return nil, fmt.Errorf("reading the set %s: %w", s.Name, err)
	}
	for _, element := range elements {
		wellFormed := len(element.Key) == 2*int(f.AddressLen)+4
		if wellFormed && element.Expires > expiryMargin {
			port := decodePort(element.Key, f)
			byPort[port] = append(byPort[port], nftables.SetElement{Key: element.Key})
		}
	}
	return byPort, nil
}
