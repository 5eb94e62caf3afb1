package kernel

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Digests returns a hash of the state of each key, to detect changes by other programs. It dumps
// whole tables, and ignores thresholds, scheduler flags and connection counts. A digest is a sum, so
// the order of reading does not matter. Digests of different clients are not comparable.
func (c *Client) Digests(ctx context.Context) (map[netstate.Key]uint64, error) {
	sums := map[netstate.Key]uint64{}
	if err := c.digestAddresses(ctx, sums); err != nil {
		return nil, err
	}
	// The guard comes first, because listing it teaches the table the marks of services.
	entries, err := c.Guard.nft.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range entries {
		sums[netstate.Key{Addr: k.VIP}] += maphash.Comparable(c.seed, k)
	}
	services, err := c.table.Digests(ctx)
	if err != nil {
		return nil, err
	}
	for key, sum := range services {
		sums[key] += sum
	}
	return sums, nil
}

// DigestOf predicts the digest of a key with the given state, or returns false if it cannot.
func (c *Client) DigestOf(key netstate.Key, state netstate.State) (uint64, bool) {
	sum, ok := c.table.DigestOf(key, state)
	if !ok {
		return 0, false
	}
	for k, address := range state.Addresses {
		sum += maphash.Comparable(c.seed, k)
		if k.Link == netstate.DummyLink && k.Addr.Is4() {
			sum += maphash.Comparable(c.seed, [2]netip.Addr{k.Addr, cmp.Or(address.Source, k.Addr)})
		}
	}
	for k := range state.Guard {
		sum += maphash.Comparable(c.seed, k)
	}
	return sum, true
}

// digestAddresses adds the VIPs of each interface and the sources of their local routes.
func (c *Client) digestAddresses(ctx context.Context, sums map[netstate.Key]uint64) error {
	all, err := c.auditAddresses(ctx)
	if err != nil {
		return err
	}
	for _, k := range all {
		sums[netstate.Key{Addr: k.Addr}] += maphash.Comparable(c.seed, k)
	}
	link, err := c.Links.ByName(netstate.DummyLink)
	if errors.Is(err, netdev.ErrNoLink) {
		return nil
	}
	if err != nil {
		return err
	}
	routes, err := c.Links.LocalRoutes(ctx, link, unix.AF_INET)
	for addr := range routes {
		sums[netstate.Key{Addr: addr}] += maphash.Comparable(c.seed, [2]netip.Addr{addr, netdev.FromIP(routes[addr].Src.To4())})
	}
	return err
}
