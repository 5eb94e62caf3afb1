package lasthop

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// lastHopTable is the name of the table of LastHop. It is another one than the guard's:
// a node that is no director has no guard, and another process writes it.
const lastHopTable = "lvs-operator-pods"

// LastHop keeps the nftables table by which a node gives what directors send it to its
// pods. It remembers what it wrote, so that a change costs what the change does. Its
// methods may be called concurrently.
type LastHop struct {
	// NetNS is an open network namespace; 0 is the process's own.
	NetNS int
	// Timeout is how long the kernel may take for one exchange.
	Timeout time.Duration

	mu sync.Mutex
	// written is what the table holds; nil if that is not known.
	written *netstate.LastHop
	// old says that the kernel refused to answer with resets.
	old bool
	// missing are the modules that the kernel lacked when the table was last written from scratch.
	missing nft.Modules
	// stale says that connection tracking may know connections that are over.
	stale bool
	// given are the addresses of the pods that this process has given connections to.
	given map[netip.Addr]bool
}

// Set makes the table do what is wanted. Each service changes atomically. What an earlier process
// left is replaced, and a table that somebody deleted is made anew. Open connections go on with the
// pods that they have, but those to pods that failed end, and datagrams for pods that are gone
// go to others. Where nothing is wanted there is no table.
func (h *LastHop) Set(ctx context.Context, want netstate.LastHop) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(want.Delivered)+len(want.Services) == 0 {
		return h.remove()
	}
	want, err := h.supported(ctx, want)
	if err != nil {
		return err
	}
	over := endingsOf(want)
	h.stale = h.stale || over.begun(h.written, h.given)
	h.noteGiven(want)
	if err := h.replace(want); err != nil {
		return err
	}
	if h.stale {
		if err := over.forget(h.NetNS); err != nil {
			return err
		}
		h.stale = false
	}
	return nil
}

func (h *LastHop) noteGiven(want netstate.LastHop) {
	if h.given == nil {
		h.given = map[netip.Addr]bool{}
	}
	for _, backends := range want.Services {
		for _, pod := range slices.Concat(backends.Pods, backends.Remote) {
			h.given[pod.Addr] = true
		}
	}
}

// replace writes what differs from the table, or all of it.
func (h *LastHop) replace(want netstate.LastHop) error {
	// An error can mean that somebody deleted a part of the table.
	if h.written != nil && h.exists() && h.update(want) == nil {
		return nil
	}
	h.written = nil
	first := nextStep(netstate.LastHop{}, want)
	build := func(t *hopWriter) error { return t.build(first, h.old, h.missing) }
	err := h.write(build)
	if err != nil && !h.old && errors.Is(nft.OrNoNftables(err), nft.ErrNoNftables) {
		h.old = true
		if err = h.write(build); err != nil {
			h.old = false
		}
	}
	if err == nil {
		h.written = &first
		err = h.update(want)
	}
	if err != nil {
		return fmt.Errorf("writing the table of the node's pods: %w", nft.OrNoNftables(err))
	}
	return nil
}

// update changes the existing table, in as many transactions as the size of the change requires.
func (h *LastHop) update(want netstate.LastHop) error {
	for !h.written.Equal(want) {
		next := nextStep(*h.written, want)
		if err := h.write(func(t *hopWriter) error { return t.change(*h.written, next) }); err != nil {
			return err
		}
		h.written = &next
	}
	return nil
}

// exists says whether there is a table. A set is asked for because the library keeps no errno
// of a dump.
func (h *LastHop) exists() bool {
	conn, err := (nft.Namespace{NetNS: h.NetNS, Timeout: h.Timeout}).Connect()
	if err != nil {
		return false
	}
	_, err = conn.GetSetByName(hopTable(), hopVIPs(nft.IPv4).Name)
	return err == nil
}

// Remove takes the table away. That there is none is no error.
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
	if !h.exists() {
		return nil
	}
	err := h.write(func(t *hopWriter) error { t.conn.DelTable(hopTable()); return nil })
	// A kernel that has no nftables has no such table either.
	if err != nil && !errors.Is(nft.OrNoNftables(err), nft.ErrNoNftables) {
		return fmt.Errorf("removing the table of the node's pods: %w", err)
	}
	return nil
}

// Watch is Guard.Watch for this table.
func (h *LastHop) Watch(ctx context.Context) (<-chan struct{}, error) {
	return nft.WatchTable(ctx, h.NetNS, lastHopTable)
}

// write sends what fill queues as one transaction.
func (h *LastHop) write(fill func(*hopWriter) error) error {
	conn, err := (nft.Namespace{NetNS: h.NetNS, Timeout: h.Timeout}).Connect()
	if err != nil {
		return err
	}
	if err := fill(&hopWriter{conn: conn}); err != nil {
		return err
	}
	return conn.Flush()
}

func hopTable() *nftables.Table {
	return &nftables.Table{Name: lastHopTable, Family: nftables.TableFamilyINet}
}
