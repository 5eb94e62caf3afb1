package lasthop

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop/flows"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// TableName differs from the guard's, because a different process writes this table, also on nodes
// that are not directors.
const TableName = "lvs-operator-pods"

// LastHop manages the nftables table that forwards packets from directors to the node's pods. It
// caches the last written state and writes only differences. All methods are safe for concurrent
// use.
type LastHop struct {
	// NetNS is the file descriptor of the network namespace, or 0 for that of the calling thread.
	NetNS int
	// Timeout limits each exchange with the kernel.
	Timeout time.Duration
	// Changed, if set, asks for another Set, because the results of Flows have changed.
	Changed wakeup.Signal
	// Health are the TCP servers on loopback that must answer while the conntrack table is full.
	Health []netip.AddrPort

	mu sync.Mutex
	// written is the content of the table, or nil if unknown.
	written *netstate.LastHop
	// noReset is set if the kernel rejected the rules that send TCP resets.
	noReset bool
	// missing are the modules that the kernel lacked when the table was last written from scratch.
	missing nft.Modules
	// hasTimeouts is the result of nft.Namespace.HasTimeouts, while the table has egress.
	hasTimeouts bool

	inherit    sync.Once
	reconciler *flows.Reconciler
}

// Set applies the desired state, atomically for each service. It replaces the table of an earlier
// process, recreates a deleted table, and removes the table if the state is empty. Open connections
// stay on their pods, except that those to failed and deleted pods end, and UDP flows follow their
// pods. That happens in the background, and the next call reports a failure.
func (h *LastHop) Set(ctx context.Context, want netstate.LastHop) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if h.written != nil && !h.Exists() {
		h.written = nil
	}
	if !want.Empty() || len(want.Remote) > 0 {
		var err error
		if want, err = h.supported(ctx, want); err != nil {
			return err
		}
	}
	// A dump of conntrack may be running in the background. It must know the new pods before the rules give them
	// flows, or it would delete those as stale. Reconcile comes after the rules instead, because the old ones
	// would create a deleted flow again.
	want.Retained = h.Flows().Expect(want, h.written == nil)
	if want.Empty() {
		if err := h.remove(); err != nil {
			return err
		}
		return h.Flows().Reconcile()
	}
	if err := h.replace(want); err != nil {
		return err
	}
	if err := h.offerIPv6ToNode(want); err != nil {
		return fmt.Errorf("writing the rules for the node's own ports: %w", err)
	}
	return h.Flows().Reconcile()
}

// replace updates the table, or rewrites it if that is not possible.
func (h *LastHop) replace(want netstate.LastHop) error {
	// The update fails if another program deleted a part of the table.
	if h.written != nil && h.update(want, nil) == nil {
		return nil
	}
	h.written = nil
	first := nextStep(netstate.LastHop{}, want)
	var clients affinity
	build := func(w *writer) error {
		// The first transaction also deletes the clients of the services that later ones add.
		clients = readAffinity(w.conn, want)
		return w.build(first, clients)
	}
	err := h.write(build)
	// Before Linux 5.9, the kernel refuses a reset in prerouting, and the error does not name the rule. The table
	// is therefore tried without resets. If that fails too, they were not the cause.
	if !h.noReset && nft.IsUnsupported(err) {
		h.noReset = true
		if err = h.write(build); err != nil {
			h.noReset = false
		}
	}
	if err == nil {
		h.written = &first
		err = h.update(want, clients)
	}
	if err != nil {
		return fmt.Errorf("writing the nftables table for local pods: %w", nft.WrapUnsupported(err))
	}
	return nil
}

// update changes the existing table, in as many transactions as the size of the change requires. Each service
// that it adds gets its saved clients.
func (h *LastHop) update(want netstate.LastHop, clients affinity) error {
	for !h.written.Equal(want) {
		next := nextStep(*h.written, want)
		step := func(w *writer) error {
			if err := w.change(*h.written, next); err != nil {
				return err
			}
			return clients.restore(w.conn, *h.written, next)
		}
		if err := h.write(step); err != nil {
			return err
		}
		h.written = &next
	}
	return nil
}

func (h *LastHop) namespace() nft.Namespace { return nft.Namespace{NetNS: h.NetNS, Timeout: h.Timeout} }

// Exists reports whether the kernel has the table, and not just a saved copy.
func (h *LastHop) Exists() bool {
	conn, err := h.namespace().Connect()
	if err != nil || !nft.HasSet(conn, vipSet(nft.IPv4)) {
		return false
	}
	isCopy, err := nft.IsCopy(conn, podsTable())
	return err == nil && !isCopy
}

// Remove deletes the table, if it exists.
func (h *LastHop) Remove(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.remove()
}

func (h *LastHop) remove() error {
	h.written = nil
	// Unlike Exists, this finds a saved copy too.
	return h.namespace().DeleteTableOf(vipSet(nft.IPv4))
}

// Handshakes returns an observer of the TCP connections that the node forwards to its pods.
func (h *LastHop) Handshakes() *handshakes.Observer {
	isPod := func(f nft.Family, address nft.AddressField) nft.Expr { return areSamePod(f, address, address) }
	return handshakes.AfterDNAT(h.namespace(), podsTable(), isPod)
}

// Invalidate makes the next Set rewrite the whole table, because another program has changed it.
func (h *LastHop) Invalidate() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.written = nil
}

// write commits the commands that fill queues as one transaction.
func (h *LastHop) write(fill func(*writer) error) error {
	conn, err := h.namespace().Connect()
	if err != nil {
		return err
	}
	if err := fill(&writer{conn: conn, noReset: h.noReset, missing: h.missing, hasTimeouts: h.hasTimeouts, health: h.Health}); err != nil {
		return err
	}
	return conn.Flush()
}

func podsTable() *nftables.Table {
	return &nftables.Table{Name: TableName, Family: nftables.TableFamilyINet}
}
