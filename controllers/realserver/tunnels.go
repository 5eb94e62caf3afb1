package realserver

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// directorGracePeriod is how long an address stays accepted after it was last seen on a Director. A
// director keeps forwarding while its Director is recreated, and for a minute after it left its pool.
const directorGracePeriod = 2 * time.Minute

// TunnelEnd decapsulates packets on the node.
type TunnelEnd interface {
	// Prepare is Tunnels.Prepare. It accepts packets for the VIPs only from these addresses.
	Prepare(ctx context.Context, vips, directors []netip.Addr) (map[netip.Addr]uint16, error)
}

// DirectorTunnels implements Tunnels for the directors of the cluster. The Controller reconciles
// when the addresses of a Director change, which keeps the senders up to date.
type DirectorTunnels struct {
	End TunnelEnd
	// Client reads from the Controller's cache.
	Client client.Reader
	Now    func() time.Time

	// lastSeen is when each address was last listed.
	lastSeen map[netip.Addr]time.Time
}

// Prepare implements Tunnels.
func (t *DirectorTunnels) Prepare(ctx context.Context, vips []netip.Addr) (map[netip.Addr]uint16, error) {
	if len(vips) == 0 {
		return t.End.Prepare(ctx, nil, nil)
	}
	var directors v1alpha1.DirectorList
	if err := list(ctx, t.Client, &directors); err != nil {
		return nil, fmt.Errorf("listing directors: %w", err)
	}
	if t.lastSeen == nil {
		t.lastSeen = map[netip.Addr]time.Time{}
	}
	now := t.Now()
	for i := range directors.Items {
		for _, addr := range tunnelSources(&directors.Items[i].Status) {
			t.lastSeen[addr] = now
		}
	}
	maps.DeleteFunc(t.lastSeen, func(_ netip.Addr, seen time.Time) bool { return now.Sub(seen) > directorGracePeriod })
	return t.End.Prepare(ctx, vips, slices.SortedFunc(maps.Keys(t.lastSeen), netip.Addr.Compare))
}

// tunnelSources returns all addresses of a director's node. IPVS sends from the address that the route
// to this node prefers, which need not be on the announcement interface.
func tunnelSources(status *v1alpha1.DirectorStatus) []netip.Addr {
	var sources []netip.Addr
	for _, text := range []string{status.Address, status.IPv6Address} {
		if addr, err := netip.ParseAddr(text); err == nil && addr.IsGlobalUnicast() {
			sources = append(sources, addr)
		}
	}
	for _, text := range status.Addresses {
		if prefix, err := netip.ParsePrefix(text); err == nil {
			sources = append(sources, prefix.Addr())
		}
	}
	return sources
}
