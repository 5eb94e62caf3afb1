// Package bulksync transfers a whole connection table to a director that lacks it.
//
// The kernel sends a connection only when it carries a packet, so a director that returns would never learn the idle ones.
// Its Receiver therefore requests them, and the Sender of the active director repeats passes through its table, in the
// messages of the kernel's sync daemon. Start with Sender.Run.
package bulksync

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// passInterval is the pause between two passes, and the longest time between two messages of one.
	passInterval = time.Second
	// requestLifetime is how long a request is valid. A Receiver repeats it every requestInterval.
	requestLifetime = 3 * time.Second
)

var errUnwanted = errors.New("the director is no longer active, or no peer waits for its table")

// Source is the director whose table is sent.
type Source interface {
	syncwire.Services
	// Authoritative returns a bit for each group for which no other director has more recent entries. Only those may be
	// sent, because a stale record can end a live connection.
	Authoritative() uint32
	// GroupOf returns the group of a VIP.
	GroupOf(vip netip.Addr) int
	// Spreads reports whether all directors forward a VIP. No table is authoritative for it.
	Spreads(vip netip.Addr) bool
	// AwaitAnnouncements returns when no announcement of a VIP is waiting for CPU time.
	AwaitAnnouncements(context.Context)
}

// Kept returns the forwarding method of a server that the kernel lacks, if its connections continue.
type Kept func(syncwire.Target) (syncwire.Flags, bool)

// Sender answers requests for the table.
type Sender struct {
	source    Source
	kept      Kept
	channel   syncwire.Channel
	requested wakeup.Signal

	mu          sync.Mutex
	requestedAt [election.MaxGroups]time.Time
}

// NewSender returns a Sender.
func NewSender(source Source, kept Kept, channel syncwire.Channel) *Sender {
	return &Sender{source: source, kept: kept, channel: channel, requested: wakeup.NewSignal()}
}

// Handle takes the note of another director. It never blocks.
func (s *Sender) Handle(note syncwire.Note) {
	if note.Kind != syncwire.Request {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for group := range s.requestedAt {
		if has(note.Groups, group) {
			s.requestedAt[group] = time.Now()
		}
	}
	s.requested.Notify()
}

func has(groups uint32, group int) bool { return groups&(1<<group) != 0 }

// wanted returns the groups to send now.
func (s *Sender) wanted() (groups uint32) {
	s.mu.Lock()
	for group, at := range s.requestedAt {
		if time.Since(at) < requestLifetime {
			groups |= 1 << group
		}
	}
	s.mu.Unlock()
	return groups & s.source.Authoritative()
}

// Run starts a pass for each request that arrives after the start of the last one, until ctx ends. It passes the
// error of a pass to warn.
func (s *Sender) Run(ctx context.Context, warn func(error)) {
	for s.requested.Await(ctx) {
		groups := s.wanted()
		if groups == 0 {
			continue
		}
		p := pass{Sender: s, note: syncwire.Note{Groups: groups, Pass: rand.Uint32()}}
		if err := p.run(ctx); err != nil && !errors.Is(err, errUnwanted) && ctx.Err() == nil {
			warn(err)
		}
		// A Receiver needs a moment to evaluate the pass. Only its later requests count.
		wakeup.Sleep(ctx, passInterval/4)
		select {
		case <-s.requested:
		default:
		}
		wakeup.Sleep(ctx, passInterval-passInterval/4)
	}
}

// pass is one reading of the table.
type pass struct {
	*Sender
	// note is that of the next message. A group leaves it as soon as it is no longer wanted.
	note   syncwire.Note
	sentAt time.Time
}

func (p *pass) run(ctx context.Context) error {
	p.source.AwaitAnnouncements(ctx)
	err := p.channel.ReadTable(ctx, func(entries []syncwire.Record) error {
		defer p.source.AwaitAnnouncements(ctx)
		return p.sendEntries(entries)
	})
	switch {
	case errors.Is(err, syncwire.ErrTruncated):
		return errors.Join(err, p.send(syncwire.Truncated, nil))
	case err != nil:
		return err
	}
	return p.send(syncwire.Last, nil)
}

// sendEntries sends what has just been read, so that the kernel's own message about a later change arrives after it.
func (p *pass) sendEntries(entries []syncwire.Record) error {
	// A pass takes seconds, and the group may move meanwhile. This table would then be stale, so the role is checked
	// for each read.
	p.note.Groups &= p.wanted()
	if p.note.Groups == 0 {
		return errUnwanted
	}
	batches := syncwire.Batches(p.records(entries))
	if len(batches) == 0 && time.Since(p.sentAt) >= passInterval {
		return p.send(syncwire.Part, nil)
	}
	for _, batch := range batches {
		if err := p.send(syncwire.Part, batch); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) records(entries []syncwire.Record) (records []syncwire.Record) {
	resolver, sent := syncwire.NewResolver(p.source), map[netip.Addr]bool{}
	for _, entry := range entries {
		if !entry.IsOpen() {
			continue
		}
		match := resolver.Find(entry)
		if !match.KnownVIP {
			continue
		}
		vip := match.Target.VIP.Addr()
		if _, decided := sent[vip]; !decided {
			sent[vip] = has(p.note.Groups, p.source.GroupOf(vip)) && !p.source.Spreads(vip)
		}
		method, usable := syncwire.MethodFlags(match.Method), match.Present
		if !usable && !entry.IsTemplate() {
			method, usable = p.kept(match.Target)
		}
		if usable && sent[vip] {
			records = append(records, resolver.Complete(entry, match, method))
		}
	}
	return records
}

func (p *pass) send(kind syncwire.Kind, records []syncwire.Record) error {
	p.note.Kind = kind
	err := p.channel.SendToPeers(syncwire.Message{Records: records, Note: p.note})
	p.note.Number++
	p.sentAt = time.Now()
	return err
}
