package ipvs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// failingHandle is an IPVS table in memory that fails one request, numbered from 1. faults.Sweep cannot
// reach these requests, because await sends them from another goroutine.
type failingHandle struct {
	handle
	// Services are keyed by port, and Destinations by address.
	Services     map[uint16]*libipvs.Service
	Destinations map[string]*libipvs.Destination
	Config       libipvs.Config

	requests, failAt int
	// losesReply lets the failed request take effect.
	losesReply bool
}

func (h *failingHandle) request(do func() error) error {
	if h.requests++; h.requests != h.failAt {
		return do()
	}
	if h.losesReply {
		_ = do() // The caller never learns the result.
	}
	return unix.ENOMEM
}

// store replaces an entry, or deletes it if value is nil. It returns refusal unless the entry's presence equals exists.
func store[K comparable, V any](h *failingHandle, entries map[K]*V, key K, value *V, exists bool, refusal error) error {
	return h.request(func() error {
		switch {
		case (entries[key] != nil) != exists:
			return refusal
		case value == nil:
			delete(entries, key)
		default:
			entries[key] = new(*value)
		}
		return nil
	})
}

func (h *failingHandle) NewService(s *libipvs.Service) error {
	return store(h, h.Services, s.Port, s, false, unix.EEXIST)
}

func (h *failingHandle) UpdateService(s *libipvs.Service) error {
	return store(h, h.Services, s.Port, s, true, unix.ESRCH)
}

func (h *failingHandle) DelService(s *libipvs.Service) error {
	return store(h, h.Services, s.Port, nil, true, unix.ESRCH)
}

func (h *failingHandle) NewDestination(_ *libipvs.Service, d *libipvs.Destination) error {
	return store(h, h.Destinations, d.Address.String(), d, false, unix.EEXIST)
}

func (h *failingHandle) UpdateDestination(_ *libipvs.Service, d *libipvs.Destination) error {
	return store(h, h.Destinations, d.Address.String(), d, true, unix.ENOENT)
}

func (h *failingHandle) DelDestination(_ *libipvs.Service, d *libipvs.Destination) error {
	return store(h, h.Destinations, d.Address.String(), nil, true, unix.ENOENT)
}

func (h *failingHandle) GetServices() ([]*libipvs.Service, error) {
	if err := h.request(func() error { return nil }); err != nil {
		return nil, err
	}
	return slices.Collect(maps.Values(h.Services)), nil
}

func (h *failingHandle) GetConfig() (*libipvs.Config, error) {
	if err := h.request(func() error { return nil }); err != nil {
		return nil, err
	}
	return new(h.Config), nil
}

func (h *failingHandle) SetConfig(config *libipvs.Config) error {
	return h.request(func() error { h.Config = *config; return nil })
}

// step is one call of a Table's method.
type step func(context.Context, *Table) error

// run performs the steps, and repeats the one that fails. It returns the state after each.
func (h *failingHandle) run(t *testing.T, steps []step) (states []string) {
	h.Services, h.Destinations, h.Config = map[uint16]*libipvs.Service{}, map[string]*libipvs.Destination{}, libipvs.Config{TimeoutTCP: time.Minute}
	table := NewTable(&netns.Namespace{Options: netns.Options{Timeout: time.Minute}}, sysctl.Tree{Root: t.TempDir(), Record: undo.New(t.TempDir(), undo.Director)})
	table.conn.handle = h
	table.conn.lookUp = func() (uint16, error) { return table.conn.family, nil }
	for i, step := range steps {
		before := h.requests
		err := step(t.Context(), table)
		if failed := before < h.failAt && h.failAt <= h.requests; failed {
			if !errors.Is(err, unix.ENOMEM) {
				t.Errorf("step %d returned %v, want the injected error", i, err)
			}
			err = step(t.Context(), table)
		}
		if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		state, err := json.Marshal(h)
		if err != nil {
			t.Fatal(err)
		}
		states = append(states, string(state))
	}
	return states
}

func TestFailedRequests(t *testing.T) {
	web := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}
	marked := netstate.ServiceKey{Key: web.Key, Protocol: netstate.TCP, Port: 443, Marked: true}
	apply := func(op netstate.Op) step {
		return func(ctx context.Context, table *Table) error { return table.Apply(ctx, op) }
	}
	service := func(verb netstate.Verb, key netstate.ServiceKey, scheduler string) step {
		return apply(netstate.ServiceChange{Verb: verb, Entry: key, Value: netstate.Service{Scheduler: scheduler}})
	}
	// A last weight takes a second request.
	destination := func(verb netstate.Verb, weight, lastWeight uint32) step {
		return apply(netstate.DestinationChange{
			Verb: verb, Entry: netstate.DestinationKey{Service: web, Addr: netip.MustParseAddr("192.0.2.21"), Port: 80},
			Value: netstate.Destination{Method: netstate.DR, Weight: weight, LastWeight: lastWeight},
		})
	}
	setTimeouts := func(ctx context.Context, table *Table) error {
		return table.SetTimeouts(ctx, netstate.Timeouts{TCP: time.Hour})
	}
	restoreTimeouts := func(ctx context.Context, table *Table) error { return table.RestoreTimeouts(ctx) }
	deleteMarked := func(ctx context.Context, table *Table) error { return table.DeleteMarked(ctx) }
	for name, steps := range map[string][]step{
		"services": {
			service(netstate.Add, web, "rr"), service(netstate.Set, web, "wrr"), service(netstate.Del, web, "wrr"),
			service(netstate.Add, marked, "rr"), deleteMarked,
		},
		"destinations": {
			destination(netstate.Add, 0, 5), destination(netstate.Set, 1, 0), destination(netstate.Move, 0, 1), destination(netstate.Del, 0, 0),
		},
		"timeouts": {setTimeouts, restoreTimeouts},
	} {
		undisturbed := &failingHandle{}
		want := undisturbed.run(t, steps)
		for number := 1; number <= undisturbed.requests; number++ {
			for outcome, losesReply := range map[string]bool{"fails": false, "loses its reply": true} {
				t.Run(fmt.Sprintf("%s: request %d %s", name, number, outcome), func(t *testing.T) {
					h := &failingHandle{failAt: number, losesReply: losesReply}
					if diff := cmp.Diff(want, h.run(t, steps)); diff != "" {
						t.Errorf("states after each step (-undisturbed +got):\n%s", diff)
					}
				})
			}
		}
	}
}
