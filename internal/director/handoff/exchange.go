package handoff

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/bulksync"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/staleflows"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// minOutage is how long a peer must be lost to suggest that its sync messages were lost too.
const minOutage = time.Second

const allGroups = ^uint32(0)

// exchange takes part in connection sync while the daemons run. It corrects stale entries, and sends and requests whole tables.
type exchange struct {
	syncHost
	// changed is notified when the transfer has made progress.
	changed wakeup.Signal
	// outages and greeted belong to request. greeted has the holders at the time of the last greeting.
	outages outages
	greeted []bulksync.Holder

	mu       sync.Mutex
	receiver *bulksync.Receiver
	// heardAt is when a part of the transfer last arrived.
	heardAt time.Time
	// messageAt, recordsAt and dropped are those of Arrivals.
	messageAt map[netip.Addr]time.Time
	recordsAt time.Time
	dropped   bool
	// channel and corrector are nil unless the channel is open.
	channel   syncwire.Channel
	corrector *staleflows.Corrector
}

// run keeps a channel open until ctx ends.
func (e *exchange) run(ctx context.Context, open func() (syncwire.Channel, error)) {
	for ctx.Err() == nil {
		channel, err := open()
		if err == nil {
			err = e.use(ctx, channel)
		}
		if err != nil && ctx.Err() == nil {
			e.env.RetryLog.Warn("Failed to take part in connection sync; retrying", "error", err)
		}
		wakeup.Sleep(ctx, syncRetryInterval)
	}
}

func (e *exchange) use(ctx context.Context, channel syncwire.Channel) error {
	corrector := staleflows.New(e, channel, func(err error) {
		e.env.RetryLog.Warn("Some connections to a removed real server may continue", "error", err)
	})
	sender := bulksync.NewSender(e, corrector.Kept, channel)
	e.set(channel, corrector)
	defer e.set(nil, nil)
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return corrector.Run(ctx) })
	group.Go(func() error {
		sender.Run(ctx, func(err error) {
			e.env.RetryLog.Warn("Failed to send all connections to another director", "error", err)
		})
		return nil
	})
	group.Go(func() error {
		return channel.Listen(ctx, func(from netip.Addr, m syncwire.Message) {
			corrector.Handle(m)
			e.noteArrival(from, m)
			if m.Note.Kind != 0 {
				sender.Handle(m.Note)
				e.receive(from, m.Note, channel)
			}
		})
	})
	return group.Wait()
}

func (e *exchange) set(channel syncwire.Channel, corrector *staleflows.Corrector) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.channel, e.corrector = channel, corrector
}

func (e *exchange) noteArrival(from netip.Addr, m syncwire.Message) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.messageAt[from] = time.Now()
	if len(m.Records) > 0 {
		e.recordsAt = e.messageAt[from]
	}
}

func (e *exchange) arrivals() Arrivals {
	e.mu.Lock()
	defer e.mu.Unlock()
	return Arrivals{Complete: e.receiver.Leads(), MessageAt: maps.Clone(e.messageAt), RecordsAt: e.recordsAt, Dropped: e.dropped}
}

// receive counts the drops without holding mu, because that lists all UDP sockets of the node, and the director's
// candidacy waits for mu.
func (e *exchange) receive(from netip.Addr, note syncwire.Note, channel syncwire.Channel) {
	var drops uint64
	if note.Kind == syncwire.Last {
		drops = channel.Drops()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.receiver.Handle(from, note, drops, time.Now()) {
		e.heardAt = time.Now()
	}
	if note.Kind == syncwire.Last {
		e.changed.Notify()
	}
}

// request asks the active directors for what this one lacks. It must be called about twice a second.
func (e *exchange) request() {
	view, holders := e.env.View(), e.holders()
	noCarrier := view.Primary().Observed && !view.Primary().Running
	// Sync messages are not acknowledged, so those of an outage are lost, and an idle connection gets no other. Only a
	// new transfer closes that gap.
	if e.outages.ended(e.env.Peers().Gossip) || noCarrier {
		e.restart(allGroups)
	}
	e.mu.Lock()
	channel, corrector := e.channel, e.corrector
	groups := e.receiver.Update(holders, view.Candidacy.Candidate, time.Now())
	e.mu.Unlock()
	if channel == nil {
		return
	}
	e.followHolders(holders, channel, corrector)
	if groups == 0 {
		return
	}
	drops := channel.Drops()
	e.mu.Lock()
	e.receiver.SetDrops(drops)
	e.mu.Unlock()
	if err := channel.SendToPeers(syncwire.Message{Note: syncwire.Note{Kind: syncwire.Request, Groups: groups}}); err != nil {
		e.env.RetryLog.Warn("Failed to request the connections of the active director", "error", err)
	}
}

// followHolders greets the peers with an empty message when a group has moved. Its new director thus learns that
// multicast arrives, even if no connection is active.
func (e *exchange) followHolders(holders []bulksync.Holder, channel syncwire.Channel, corrector *staleflows.Corrector) {
	if slices.Equal(holders, e.greeted) {
		return
	}
	for number, before := range e.greeted {
		if before.Own && !holders[number].Own {
			corrector.Demoted()
		}
	}
	e.greeted = holders
	drops := channel.Drops()
	e.mu.Lock()
	e.dropped = e.receiver.DroppedSinceRequest(drops)
	e.mu.Unlock()
	_ = channel.SendToPeers(syncwire.Message{}) // Without the greeting, the relay only stays in place.
}

func (e *exchange) cover() {
	maxIdle := e.maxIdle()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.receiver.Cover(maxIdle, time.Now())
}

// EntriesLost implements staleflows.Director.
func (e *exchange) EntriesLost(vip netip.Addr) {
	if !e.Spreads(vip) {
		e.restart(1 << e.GroupOf(vip))
	}
}

func (e *exchange) restart(groups uint32) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.receiver.Restart(groups, time.Now())
}

func (e *exchange) updateVIP(key netstate.Key) {
	e.mu.Lock()
	corrector := e.corrector
	e.mu.Unlock()
	if corrector != nil {
		corrector.UpdateVIP(key.Addr)
	}
}

func (e *exchange) status() (status bulksync.Status, heardAt time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.receiver.Status(), e.heardAt
}

// outages holds the peers that gossip has lost, as it knew them then.
type outages map[string]gossip.Member

// ended reports whether a lost peer is heard again, and was running meanwhile. The network has then lost its messages.
func (o outages) ended(view gossip.View) (ended bool) {
	for _, m := range view.Members {
		switch before, wasLost := o[m.Node]; {
		case !wasLost && m.Liveness.Lost():
			o[m.Node] = m
		case wasLost && m.Liveness.Heard():
			delete(o, m.Node)
			sameProcess, lasted := m.Started == before.Started, view.Now.Sub(before.Liveness.LostAt)
			if sameProcess && lasted >= minOutage {
				ended = true
			}
		}
	}
	return ended
}
