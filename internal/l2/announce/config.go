package announce

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Neighbors is the kernel's neighbor table for the announcement interface.
type Neighbors interface {
	// List returns the known MAC addresses. Run calls it at most once per second, and sends no
	// announcements while it waits.
	List(ctx context.Context) map[netip.Addr]ethernet.MAC
}

// Config configures an Announcer. Only Interface and Fence are required.
type Config struct {
	// Network opens the sockets. The default is the network namespace of this process.
	Network ethernet.Network
	// Interface is the name used in claims and errors. LinkChanged selects the actual interface.
	Interface string
	// Fence must be kept fresh by the caller of Advertise and Hold.
	Fence *Fence
	// Refresh is the interval between announcements of a VIP after the initial burst. It should be
	// shorter than the MAC aging time of the switches. Zero means DefaultRefresh.
	Refresh time.Duration
	// Spacing is the mean interval between repeated announcements of all VIPs, so that a switch's
	// ARP rate limit or a neighbor's queue does not drop them. Short bursts and the first
	// announcement of a VIP are not delayed. Zero means DefaultSpacing.
	Spacing time.Duration
	// Neighbors provides the gateways' MAC addresses. If it is nil or has no entry, the
	// announcement for a gateway is broadcast.
	Neighbors Neighbors
	// ControlPlane is the API server's VIP, or the zero Addr. Every node is a client of it.
	ControlPlane netip.Addr
	// Urgent, if not nil, is held while VIPs wait for their first announcement.
	Urgent *wakeup.Gate
	// Report, if not nil, is called from Run with socket errors. Run retries after a second.
	Report func(error)
	// Now is the wall clock. Nil means time.Now.
	Now func() time.Time
}

// Defaults of Config.
const (
	DefaultRefresh = time.Minute
	DefaultSpacing = time.Millisecond
)

// LinkState is the state of the announcement interface.
type LinkState struct {
	// Index is the interface index, or 0 if the interface does not exist.
	Index int
	MAC   ethernet.MAC
	// Up is true if the interface is up and has carrier.
	Up bool
	// BondMode is the kernel's name for the mode of a bond.
	BondMode string
	// ActivePort is the index of a bond's single active port, or 0.
	ActivePort int
}

// Stats are the counters of an Announcer since New.
type Stats struct {
	// Answered counts replies to ARP requests and neighbor solicitations.
	Answered uint64
	// Announced counts gratuitous announcements, which are two frames each for IPv4. Directed
	// counts frames to individual neighbors.
	Announced, Directed uint64
	// StaleDrops counts requests that were not answered because of the fence.
	StaleDrops uint64
	// Claims counts all received claims. Of these, ClaimsLimited were rate-limited and
	// ClaimsDropped found the channel full.
	Claims, ClaimsLimited, ClaimsDropped uint64
	// Asked counts conflict probes.
	Asked uint64
	// SendErrors counts frames that the kernel rejected.
	SendErrors uint64
	// Malformed counts frames that are not valid ARP or NDP.
	Malformed uint64
}

var (
	// ErrSilent means that nothing was sent because of the VIP's role or the interface's state.
	ErrSilent = errors.New("not announcing")
	// ErrStale means that nothing was sent because the fence is not fresh.
	ErrStale = errors.New("the last election decision is too old")
	// ErrRateLimited means that the VIP was defended less than DefendInterval ago.
	ErrRateLimited = errors.New("the VIP was defended recently")
)
