package bulksync

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	wire "github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The VIPs are in the groups 0, 1 and 2. All directors forward the last one.
const (
	vip, otherVIP, spreadVIP = "192.0.2.0", "192.0.2.1", "192.0.2.2"
	web, marked              = vip + ":80", vip + ":81"
	server, draining         = "10.0.0.7", "10.0.0.8"
)

type source struct {
	*wire.Kernel
	authoritative atomic.Uint32
}

func (s *source) Authoritative() uint32              { return s.authoritative.Load() }
func (s *source) GroupOf(vip netip.Addr) int         { return int(vip.As4()[3]) }
func (s *source) Spreads(vip netip.Addr) bool        { return vip.String() == spreadVIP }
func (s *source) AwaitAnnouncements(context.Context) {}

// site is an active director with a Sender, and a peer that records its messages.
type site struct {
	active *source
	peer   *wire.Kernel

	mu       sync.Mutex
	notes    []syncwire.Note
	warnings []error
}

func run(t *testing.T, scenario func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		var network wire.Network
		s := &site{active: &source{Kernel: network.NewKernel()}, peer: network.NewKernel()}
		state := netstate.New()
		for _, address := range []string{vip, otherVIP, spreadVIP} {
			one := wire.State(t, address, server)
			maps.Copy(state.Guard, one.Guard)
			maps.Copy(state.Services, one.Services)
			maps.Copy(state.Destinations, one.Destinations)
		}
		s.active.Program(state)
		s.peer.Program(state)
		s.active.authoritative.Store(0b101)
		kept := func(target syncwire.Target) (syncwire.Flags, bool) {
			return syncwire.MethodFlags(netstate.TUN), target.Server.Addr().String() == draining
		}
		sender := NewSender(s.active, kept, s.active)
		go sender.Run(t.Context(), func(err error) { s.record(func() { s.warnings = append(s.warnings, err) }) })
		go func() {
			_ = s.active.Listen(t.Context(), func(_ netip.Addr, m syncwire.Message) { sender.Handle(m.Note) })
		}()
		go func() {
			_ = s.peer.Listen(t.Context(), func(_ netip.Addr, m syncwire.Message) { s.record(func() { s.notes = append(s.notes, m.Note) }) })
		}()
		synctest.Wait()
		scenario(t, s)
		time.Sleep(time.Minute)
	})
}

func (s *site) record(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *site) received() (notes []syncwire.Note) {
	s.record(func() { notes = slices.Clone(s.notes) })
	return notes
}

func (s *site) reported() (warnings []error) {
	s.record(func() { warnings = slices.Clone(s.warnings) })
	return warnings
}

// request repeats a request for a time, as a Receiver does.
func (s *site) request(groups uint32, duration time.Duration) {
	for began := time.Now(); time.Since(began) < duration; time.Sleep(500 * time.Millisecond) {
		_ = s.peer.SendToPeers(syncwire.Message{Note: syncwire.Note{Kind: syncwire.Request, Groups: groups}})
	}
}

func (s *site) count(kind syncwire.Kind) (n int) {
	s.record(func() {
		for _, note := range s.notes {
			if note.Kind == kind {
				n++
			}
		}
	})
	return n
}

func (s *site) fill(count int) {
	for i := range count {
		s.active.Apply(wire.Established(i, web, server))
	}
}

func handshake(client int) syncwire.Record {
	const synReceived = 3
	r := wire.Established(client, web, server)
	r.Flags, r.State = r.Flags|syncwire.Inactive, synReceived
	return r
}

func TestSenderSelectsAndCompletesEntries(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		mark := s.active.MarkOf(wire.MarkedService(vip))
		toMarked := wire.Established(4, marked, server)
		s.active.Apply(
			wire.Established(1, web, server), wire.UDP(wire.Established(2, web, server)), wire.Template(wire.Established(3, web, server), 0),
			toMarked, wire.Template(wire.Established(5, marked, server), mark), wire.Established(6, web, draining),
			wire.Closing(wire.Established(7, web, server)),
			// None of these may be sent.
			handshake(10), wire.Established(11, web, "10.0.0.9"), wire.Template(wire.Established(12, web, draining), 0),
			wire.Established(13, otherVIP+":80", server), wire.Established(14, spreadVIP+":80", server), wire.Established(15, "10.96.0.0:80", server),
			wire.Template(wire.Established(16, marked, server), mark+1),
		)
		time.Sleep(100 * time.Second)
		_ = s.peer.SendToPeers(syncwire.Message{Note: syncwire.Note{Kind: syncwire.Request, Groups: 0b111}})
		synctest.Wait()
		type sent struct {
			Flags   syncwire.Flags
			Mark    uint32
			Port    uint16
			Timeout time.Duration
		}
		var got []sent
		for _, r := range s.peer.Entries() {
			got = append(got, sent{r.Flags, r.Mark, r.Server.Port(), r.Timeout})
		}
		direct, left := syncwire.MethodFlags(netstate.DR), wire.Timeout-100*time.Second
		template := direct | syncwire.Template | syncwire.Inactive
		want := []sent{
			{direct, 0, 80, left},
			{direct | syncwire.Inactive, 0, 80, left},
			{template, 0, 80, 30 * time.Minute},
			{direct, mark, 81, left},
			{template, mark, 81, 30 * time.Minute},
			{syncwire.MethodFlags(netstate.TUN), 0, 80, left},
			{direct | syncwire.Inactive, 0, 80, left},
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the peer's entries (-want +got):\n%s", diff)
		}
	})
}

func TestSenderRepeatsPassesOnlyWhileTheyAreRequested(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		s.fill(100)
		s.request(0b010, 5*time.Second)
		_ = s.peer.SendToPeers(syncwire.Message{Note: syncwire.Note{Kind: syncwire.Query, Groups: 0b001}})
		time.Sleep(5 * time.Second)
		if s.active.Readings() != 0 {
			t.Error("the table was read without a request for its groups")
		}
		s.request(0b001, 2500*time.Millisecond)
		time.Sleep(time.Minute)
		if got := s.count(syncwire.Last); got != 3 || s.active.Readings() != 3 {
			t.Errorf("%d passes of %d have ended, want 3", got, s.active.Readings())
		}
		passes := map[uint32]uint32{}
		for _, note := range s.received() {
			if note.Number != passes[note.Pass] || note.Groups != 0b001 {
				t.Errorf("the note %+v follows %d of its pass", note, passes[note.Pass])
			}
			passes[note.Pass]++
		}
		if len(passes) != 3 {
			t.Errorf("the passes have %d numbers, want 3", len(passes))
		}
	})
}

func TestSenderAbandonsAPass(t *testing.T) {
	for name, end := range map[string]func(*site){
		"the director has lost the Lease": func(s *site) {
			s.active.authoritative.Store(0)
			s.request(0b001, 10*time.Second)
		},
		"the peer is gone": func(*site) { time.Sleep(requestLifetime) },
	} {
		run(t, func(t *testing.T, s *site) {
			s.active.ReadTime = 100 * time.Millisecond
			s.fill(4000)
			s.request(0b001, time.Second)
			before := len(s.peer.Entries())
			end(s)
			sent := len(s.peer.Entries())
			time.Sleep(time.Minute)
			afterLoss := s.active.Authoritative() == 0 && sent > before
			if len(s.peer.Entries()) > sent || afterLoss || before == 0 || s.count(syncwire.Last) > 0 || len(s.reported()) > 0 {
				t.Errorf("%s: the peer had %d, %d and %d entries; warnings: %v", name, before, sent, len(s.peer.Entries()), s.reported())
			}
		})
	}
}

func TestSenderReportsATruncatedTable(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		s.active.ReadTime = time.Second
		// A pass shows its progress also while it finds nothing to send.
		for i := range 1000 {
			s.active.Apply(handshake(i))
		}
		s.request(0b001, 21*time.Second)
		time.Sleep(time.Minute)
		warned := slices.ContainsFunc(s.reported(), func(err error) bool { return errors.Is(err, syncwire.ErrTruncated) })
		if s.count(syncwire.Truncated) != 1 || s.count(syncwire.Last) != 0 || s.count(syncwire.Part) < 10 || !warned {
			t.Errorf("the notes are %+v, and the warnings %v", s.received(), s.reported())
		}
	})
}

func TestSenderContinuesAfterAnError(t *testing.T) {
	run(t, func(t *testing.T, s *site) {
		down := errors.New("the link is down")
		s.fill(1)
		s.active.FailSending(down)
		s.request(0b001, 500*time.Millisecond)
		s.active.FailSending(nil)
		s.request(0b001, time.Second)
		time.Sleep(time.Minute)
		if len(s.reported()) != 1 || !errors.Is(s.reported()[0], down) || len(s.peer.Entries()) != 1 {
			t.Errorf("the warnings are %v, and the peer has %v", s.reported(), s.peer.Entries())
		}
	})
}
