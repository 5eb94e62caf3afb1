package staleflows

import (
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const (
	// gracePeriod is how long a director that becomes active keeps the entries of a server that its predecessor
	// had. Its own health checks may be about to add that server.
	gracePeriod   = 10 * time.Second
	queryInterval = time.Second
	// recentPeriod covers the time between the kernel's removal of a destination and the call of removed.
	recentPeriod = 2 * time.Second

	// Beyond these limits, a sweep finds what the tracker has not remembered.
	maxFlows, maxServers = 1 << 14, 1 << 12
	// maxCorrections per step keep within syncwire.RecordsPerSecond, in a burst that fits into the daemon's socket.
	maxCorrections = 1000
)

// missingServer is a server that the kernel lacks, but may have entries for.
type missingServer struct {
	// flows has the latest record of each such entry. It is nil if they must be read from the table instead.
	flows  map[syncwire.Flow]received
	method syncwire.Flags
	// keepUntil is how long the entries stay if this director becomes active.
	keepUntil time.Time
	// absent means that the active director lacks the server too.
	absent bool
	// flushed means that this director has removed the server, and with it the entries that were bound.
	flushed bool
	// confirmedAt is the last sign that the active director has the server.
	confirmedAt, queriedAt time.Time
}

type received struct {
	syncwire.Record
	at time.Time
}

type batch struct {
	records []syncwire.Record
	at      time.Time
}

// output is what a tracker has decided since the last call of take.
type output struct {
	corrections []syncwire.Record
	notes       map[syncwire.Kind][]syncwire.Record
	sweep       *sweep
	// pending means that step must be called again.
	pending bool
}

// tracker decides which entries to bind and which to delete. It does no I/O, and is not safe for concurrent use.
type tracker struct {
	director Director
	servers  map[syncwire.Target]*missingServer
	// byFlow indexes the flows of all servers.
	byFlow    map[syncwire.Flow]*missingServer
	recent    []batch
	templates templates
	sweeps    sweeps
	out       output
}

func newTracker(director Director) *tracker {
	return &tracker{
		director: director, servers: map[syncwire.Target]*missingServer{}, byFlow: map[syncwire.Flow]*missingServer{},
		templates: newTemplates(), sweeps: newSweeps(),
	}
}

func (t *tracker) take() output {
	out := t.out
	t.out = output{}
	out.pending = len(t.servers) > 0 || len(t.recent) > 0 || t.templates.pending() || t.sweeps.pending()
	return out
}

func (t *tracker) correct(records ...syncwire.Record) {
	t.out.corrections = append(t.out.corrections, records...)
}

func (t *tracker) note(kind syncwire.Kind, target syncwire.Record) {
	if t.out.notes == nil {
		t.out.notes = map[syncwire.Kind][]syncwire.Record{}
	}
	t.out.notes[kind] = append(t.out.notes[kind], target)
}

// receive examines a message that the kernel has just applied. Until the director is programmed, the first sweep
// stands in for that.
func (t *tracker) receive(m syncwire.Message, now time.Time) {
	resolver, programmed := syncwire.NewResolver(t.director), t.director.Programmed()
	for _, r := range m.Records {
		match := resolver.Find(r)
		if r.IsTemplate() {
			t.observeTemplate(r, match, now)
		}
		if s := t.byFlow[r.Flow]; s != nil && (r.Replaces() || s.flows[r.Flow].Server == r.Server) {
			t.forget(s, r.Flow)
		}
		if programmed && !match.Present {
			t.track(received{r, now}, match, fresh, now)
		}
	}
	if !programmed {
		return
	}
	if len(m.Records) > 0 {
		t.recent = append(t.recent[max(0, len(t.recent)+1-maxQueued):], batch{m.Records, now})
	}
	for _, r := range m.Note.Targets {
		if match := resolver.Find(r); m.Note.Kind == syncwire.Query {
			t.answer(match, now)
		} else {
			t.learn(m.Note.Kind, r, match, now)
		}
	}
}

func (t *tracker) observeTemplate(r syncwire.Record, match syncwire.Match, now time.Time) {
	// The templates of the active director are the right ones.
	if !match.KnownVIP || !t.director.Decides(match.Target.VIP.Addr()) {
		t.correct(t.templates.observe(r, match, now)...)
	}
}

// age says whether a record has just arrived.
type age bool

const fresh, replayed age = true, false

// track handles a record whose server the kernel lacks.
func (t *tracker) track(r received, match syncwire.Match, arrival age, now time.Time) {
	vip := match.Target.VIP.Addr()
	switch {
	case r.Protocol == netstate.UDP && !r.IsTemplate():
		// A flow has no state to lose, and the kernel would ignore its next record for as long as this entry exists.
		t.correct(r.Deletion())
		return
	case t.director.SharesIPVS() && r.Mark&nft.MarkMask != nft.MarkPrefix:
		return
	case !match.KnownVIP:
		t.sweeps.awaitVIP(vip)
		return
	}
	decides := t.director.Decides(vip)
	if _, kept := t.kept(match.Target, now); decides && !kept && r.Replaces() && arrival == fresh {
		t.correct(r.Deletion())
		return
	}
	if decides && r.IsTemplate() {
		return
	}
	s := t.server(match.Target, now)
	if s == nil {
		t.sweeps.everything = true
		return
	}
	s.method = r.Flags & syncwire.MethodMask
	if !decides {
		s.confirm(gracePeriod, now)
	}
	// The active director gets no record when its own client reuses a port, so it can trust only a fresh one.
	if decides || len(t.byFlow) >= maxFlows {
		t.forgetFlows(s)
	}
	if s.flows != nil && t.byFlow[r.Flow] == nil {
		s.flows[r.Flow], t.byFlow[r.Flow] = r, s
	}
}

// server returns the state of a target, or nil if there are too many.
func (t *tracker) server(target syncwire.Target, now time.Time) *missingServer {
	if t.servers[target] == nil && len(t.servers) < maxServers {
		t.servers[target] = &missingServer{flows: map[syncwire.Flow]received{}, confirmedAt: now}
	}
	return t.servers[target]
}

func (s *missingServer) confirm(keep time.Duration, now time.Time) {
	s.confirmedAt = now
	if until := now.Add(keep); until.After(s.keepUntil) {
		s.keepUntil = until
	}
}

func (t *tracker) forget(s *missingServer, flow syncwire.Flow) {
	delete(s.flows, flow)
	delete(t.byFlow, flow)
}

// forgetFlows leaves all entries of a server to a sweep.
func (t *tracker) forgetFlows(s *missingServer) {
	for flow := range s.flows {
		t.forget(s, flow)
	}
	s.flows = nil
}

func (t *tracker) kept(target syncwire.Target, now time.Time) (missingServer, bool) {
	if s := t.servers[target]; s != nil {
		return *s, !s.absent && now.Before(s.keepUntil)
	}
	return missingServer{}, false
}

// answer replies to a standby's query, if this director is active.
func (t *tracker) answer(match syncwire.Match, now time.Time) {
	if !t.director.Decides(match.Target.VIP.Addr()) {
		return
	}
	reply := match.Target.Record()
	switch s, kept := t.kept(match.Target, now); {
	case match.Present:
		reply.Flags = syncwire.MethodFlags(match.Method)
		if remaining, draining := t.director.DrainRemaining(match.Key); draining {
			reply.Timeout = remaining + time.Second
		}
	case kept:
		reply.Flags, reply.Timeout = s.method, s.keepUntil.Sub(now)+time.Second
	default:
		t.note(syncwire.Absent, reply)
		return
	}
	t.note(syncwire.Present, reply)
}

// learn applies the active director's answer.
func (t *tracker) learn(kind syncwire.Kind, answer syncwire.Record, match syncwire.Match, now time.Time) {
	s := t.servers[match.Target]
	switch {
	case s == nil || t.director.Decides(match.Target.VIP.Addr()):
	case kind == syncwire.Absent:
		// Later records would be those of new connections, after the server's return.
		if s.absent = true; t.resolve(s, match, now) {
			delete(t.servers, match.Target)
		}
	case kind == syncwire.Present && answer.Timeout > 0:
		// A standby ends a drain early only if it has no entries to lose.
		s.method, s.flushed = answer.Flags&syncwire.MethodMask, false
		s.confirm(answer.Timeout, now)
	case kind == syncwire.Present:
		s.method = answer.Flags & syncwire.MethodMask
		s.confirm(gracePeriod, now)
	}
}

// removed handles the removal of destinations. Their latest records may have arrived after it, although they seemed fine.
func (t *tracker) removed(targets map[syncwire.Target]struct{}, now time.Time) {
	resolver, vips := syncwire.NewResolver(t.director), map[netip.Addr]bool{}
	for target := range targets {
		vips[target.VIP.Addr()] = true
		// Only a health check brings a server back, so a service that is gone has nothing to restore.
		match := resolver.FindTarget(target)
		serviceStays := match.Service != netstate.Service{}
		if !serviceStays || t.director.Decides(target.VIP.Addr()) {
			continue
		}
		if s := t.server(target, now); s != nil {
			s.flushed = true
		}
	}
	latest := map[syncwire.Flow]received{}
	for _, b := range t.recent {
		for _, r := range b.records {
			if vips[r.VIP.Addr()] && !r.IsTemplate() {
				latest[r.Flow] = received{r, b.at}
			}
		}
	}
	for _, r := range latest {
		match := resolver.Find(r.Record)
		// The name of a target has the first port of a range.
		first := match.Key.Service.Port
		named := syncwire.Target{Protocol: r.Protocol, VIP: netip.AddrPortFrom(r.VIP.Addr(), first), Server: netip.AddrPortFrom(r.Server.Addr(), first)}
		_, exact := targets[match.Target]
		_, inRange := targets[named]
		if !match.Present && (exact || inRange) {
			t.track(r, match, replayed, now)
		}
	}
}

// step acts on each server whose fate is known, and asks about the others.
func (t *tracker) step(now time.Time) {
	for len(t.recent) > 0 && now.Sub(t.recent[0].at) > recentPeriod {
		t.recent[0], t.recent = batch{}, t.recent[1:]
	}
	t.correct(t.templates.due(now, maxCorrections)...)
	if !t.director.Programmed() {
		return
	}
	resolver := syncwire.NewResolver(t.director)
	for target, s := range t.servers {
		if t.resolve(s, resolver.FindTarget(target), now) {
			delete(t.servers, target)
		}
	}
	t.out.sweep = t.sweeps.next(now)
}

// resolve reports whether nothing is left to do for a server.
func (t *tracker) resolve(s *missingServer, match syncwire.Match, now time.Time) bool {
	vip := match.Target.VIP.Addr()
	decides := t.director.Decides(vip)
	noEntries := s.flows != nil && len(s.flows) == 0
	switch {
	case match.Present:
		if s.flushed && !s.absent && !decides {
			t.director.EntriesLost(vip)
		}
		s.flushed = false
		return t.bind(s, match, decides, now)
	case s.absent:
		return t.end(s, match.Target)
	case decides && noEntries:
		return true
	case decides:
		t.forgetFlows(s)
		return !now.Before(s.keepUntil) && t.end(s, match.Target)
	case noEntries && now.Sub(s.confirmedAt) > gracePeriod:
		return true // The active director has an earlier version, or does not receive the queries.
	case now.Sub(s.queriedAt) >= queryInterval:
		s.queriedAt = now
		t.note(syncwire.Query, match.Target.Record())
	}
	return false
}

// bind repeats the records of a server that has arrived, and reports whether it has finished.
func (t *tracker) bind(s *missingServer, match syncwire.Match, decides bool, now time.Time) bool {
	if decides && len(s.flows) > 0 {
		t.forgetFlows(s)
	}
	if s.flows == nil {
		t.sweeps.bind[match.Target] = true
	}
	return t.each(s, func(r received) {
		if !r.IsTemplate() {
			r.Timeout -= now.Sub(r.at).Truncate(time.Second)
		}
		switch {
		case r.Timeout <= 0:
		case r.IsTemplate() && match.TemplateServer(r.Record) != r.Server:
			t.observeTemplate(r.Record, match, now)
		default:
			t.correct(r.Record)
		}
	})
}

// end deletes the entries of a server, and reports whether it has finished. The kernel uses no template that lacks
// its destination.
func (t *tracker) end(s *missingServer, target syncwire.Target) bool {
	if s.flows == nil {
		t.sweeps.end[target] = true
	}
	return t.each(s, func(r received) {
		if !r.IsTemplate() {
			t.correct(r.Deletion())
		}
	})
}

// each consumes as many flows of a server as one step may correct, and reports whether none is left.
func (t *tracker) each(s *missingServer, visit func(received)) bool {
	for flow, r := range s.flows {
		if len(t.out.corrections) >= maxCorrections {
			return false
		}
		visit(r)
		t.forget(s, flow)
	}
	return true
}

// finishSweep tracks the servers for which a sweep has found entries. If it has deleted them, another sweep follows,
// because one can miss some.
func (t *tracker) finishSweep(result sweepResult, now time.Time) {
	t.sweeps.finish(now)
	for target := range result.missing {
		if s := t.server(target, now); s != nil {
			t.forgetFlows(s)
			if !t.director.Decides(target.VIP.Addr()) {
				s.confirm(gracePeriod, now)
			}
		}
	}
}
