package tablelimit

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/budget"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var flooded, quiet = netstate.ServiceKey{Port: 53}, netstate.ServiceKey{Port: 80}

// site is a node with a running Limiter. Its fields are read and changed in after.
type site struct {
	mu         sync.Mutex
	limiter    *Limiter
	node       Node
	maxEntries int64
	programmed bool
	traffic    telemetry.Traffic
	err        error
	caps       budget.Caps
	counts     int
	log        bytes.Buffer
}

// Write receives the Limiter's log.
func (s *site) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

func locked[T any](s *site, read func() T) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return read()
}

func (s *site) start(t *testing.T) *site {
	s.limiter = New(Config{
		Node:       func() (Node, error) { return locked(s, func() Node { return s.node }), nil },
		Budget:     func(int64) int64 { return locked(s, func() int64 { return s.maxEntries }) },
		Programmed: func() bool { return locked(s, func() bool { return s.programmed }) },
		Services: func() ([]netstate.ServiceKey, budget.Caps) {
			return []netstate.ServiceKey{flooded, quiet}, locked(s, func() budget.Caps { return s.caps })
		},
		Statistics: func(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]telemetry.Statistics, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.counts++
			return map[netstate.ServiceKey]telemetry.Statistics{flooded: {Total: s.traffic}, quiet: {Total: telemetry.Traffic{Active: 100}}}, s.err
		},
		SetCaps: func(caps budget.Caps) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.caps = caps
		},
		Report: func(int64, int) {}, Log: slog.New(slog.NewTextHandler(s, nil)),
	})
	go s.limiter.Run(t.Context())
	return s
}

// after makes a change, and returns the caps after a delay and the number of counts during it.
func (s *site) after(delay time.Duration, change func()) (budget.Caps, int) {
	s.mu.Lock()
	s.counts = 0
	change()
	s.mu.Unlock()
	time.Sleep(delay)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.caps, s.counts
}

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&site{maxEntries: 1000, programmed: true, node: Node{Slab: 1 << 30, Scheduled: 7000}}).start(t)
		schedule := func(n uint32) func() {
			return func() { s.node.Scheduled += uint64(n); s.traffic.Inactive += n }
		}
		for _, step := range []struct {
			name   string
			change func()
			lasts  time.Duration
			cap    int64
			counts int
		}{
			{"the start", func() {}, time.Second, 0, 1},
			{"an idle hour", func() {}, time.Hour, 0, 0},
			{"traffic that cannot reach the budget", schedule(400), time.Hour, 0, 0},
			{"traffic that could", schedule(100), time.Hour, 0, 1},
			{"a flood", schedule(500), time.Second, 900, 1},
			{"a failed count", func() { s.traffic.Inactive, s.err = 0, errors.New("broken") }, time.Second, 900, 1},
			{"the entries have expired", func() { s.err = nil }, time.Hour, 0, 1},
			{"the kernel frees memory", func() { s.node.Slab /= 2 }, time.Hour, 0, 0},
			{"a flood by connection sync", func() { s.node.Slab += 1000 * budget.EntryBytes; s.traffic.Inactive = 1000 }, time.Second, 900, 1},
			{"its templates", func() { s.traffic.Templates = 1000 }, time.Second, 400, 1},
			{"only templates remain", func() { s.traffic.Inactive = 0 }, time.Hour, 0, 1},
			{"the counters are zeroed", func() { s.node.Scheduled = 0 }, time.Hour, 0, 1},
			{"another flood", schedule(500), time.Second, 400, 1},
			{"the budget is disabled", func() { s.maxEntries = 0 }, time.Hour, 0, 1},
			{"a flood without a budget", schedule(5000), time.Hour, 0, 0},
			{"the budget is enabled", func() { s.maxEntries = 3000 }, time.Second, 1900, 1},
		} {
			caps, counts := s.after(step.lasts, step.change)
			if caps[flooded] != step.cap || caps[quiet] != 0 || counts != step.counts {
				t.Errorf("%s: caps %v after %d counts, want %d after %d", step.name, slices.Collect(maps.Values(caps)), counts, step.cap, step.counts)
			}
			if got := s.limiter.CappedRecently(); got != (step.cap > 0) {
				t.Errorf("%s: CappedRecently() = %t", step.name, got)
			}
		}
	})
}

func TestRestartContinuesWithTheCapsInTheKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&site{maxEntries: 1000, traffic: telemetry.Traffic{Inactive: 860}, caps: budget.Caps{flooded: 900}}).start(t)
		if _, counts := s.after(time.Minute, func() {}); counts > 0 {
			t.Errorf("%d counts before all services are known", counts)
		}
		if caps, counts := s.after(time.Second, func() { s.programmed = true }); counts != 1 || caps[flooded] != 900 {
			t.Errorf("caps %v after %d counts, want the previous ones after one", caps, counts)
		}
	})
}

func TestOnlyAFailedCountIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&site{maxEntries: 1000, programmed: true}).start(t)
		s.after(time.Minute, func() {})
		if log := locked(s, s.log.String); log != "" {
			t.Errorf("without a failure, the log has %q", log)
		}
		s.after(time.Second, func() { s.maxEntries, s.err = 2000, errors.New("broken") })
		if log := locked(s, s.log.String); !strings.Contains(log, "error=broken") {
			t.Errorf("after a failed count, the log has %q", log)
		}
	})
}

func TestReadNode(t *testing.T) {
	proc := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(proc, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := ReadNode(filepath.Join(proc, "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without procfs, ReadNode() = %+v, %v; want an error", got, err)
	}
	write("meminfo", "MemTotal:        4096 kB\nSUnreclaim:         8 kB\n")
	want := Node{Memory: 4 << 20, Slab: 8 << 10}
	if got, err := ReadNode(proc); err != nil || got != want {
		t.Errorf("without IPVS, ReadNode() = %+v, %v; want %+v", got, err, want)
	}
	write("net/ip_vs_stats", "   Total Incoming Outgoing Incoming Outgoing\n   Conns Packets Packets Bytes Bytes\n      1F 40 0 900 0\n\n")
	want.Scheduled = 31
	if got, err := ReadNode(proc); err != nil || got != want {
		t.Errorf("ReadNode() = %+v, %v; want %+v", got, err, want)
	}
}
