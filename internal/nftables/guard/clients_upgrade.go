package guard

import (
	"fmt"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// takeOverRefused returns the entries of the sets of intervals in which earlier versions keep refused
// clients, and queues the deletion of those sets. The rules that use them must be replaced earlier in
// the same transaction.
func takeOverRefused(conn *nftables.Conn) ([]netstate.GuardKey, error) {
	var entries []netstate.GuardKey
	for _, f := range nft.Families {
		old := &nftables.Set{Table: inetTable(), Name: "refused" + f.Name}
		if _, err := conn.GetSetByName(old.Table, old.Name); err != nil {
			continue
		}
		elements, err := conn.GetSetElements(old)
		if err != nil {
			return nil, fmt.Errorf("listing the set %s: %w", old.Name, err)
		}
		for _, element := range elements {
			if k, ok := parseRefused(element); ok {
				entries = append(entries, k)
			}
		}
		conn.DelSet(old)
		// After a downgrade the map has elements that nobody has maintained.
		conn.FlushSet(entrySet(restrictedSet + f.Name))
	}
	return entries, nil
}

// parseRefused reads an interval of address, protocol, port and client; false for an element of another kind.
func parseRefused(element nftables.SetElement) (netstate.GuardKey, bool) {
	const portAndProtocol = 8
	size := (len(element.Key) - portAndProtocol) / 2
	if len(element.KeyEnd) != len(element.Key) || size != 4 && size != 16 {
		return netstate.GuardKey{}, false
	}
	service := size + portAndProtocol
	k, ok := parseElement(element.Key[:service])
	first, last := nft.AddressIn(element.Key[service:]), nft.AddressIn(element.KeyEnd[service:])
	k.Refused = netstate.ClientsFrom(first, last)
	return k, ok
}
