package passive

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// behavior is how a simulated server treats clients and probes.
type behavior struct {
	failsClients    bool
	probe, probeVIP error
}

var (
	dead   = behavior{failsClients: true, probe: syscall.ECONNREFUSED}
	silent = behavior{failsClients: true, probe: errTimedOut}
	vip    = netip.MustParseAddrPort("192.0.2.100:80")
)

// farm is one service with constant traffic. It implements Kernel.
type farm struct {
	*Detector
	t *testing.T

	mu       sync.Mutex
	service  ejection.Service
	servers  []behavior
	since    []time.Time
	report   health.Report
	disabled bool
	drops    bool
	stopped  bool
	probed   int
	// stall delays the next survey.
	stall time.Duration
	// admitted, unless it is nil, has the time of each server's latest handshake.
	admitted []time.Time
}

// withFarm runs a test once the detector has watched the servers for some seconds.
func withFarm(t *testing.T, servers []behavior, test func(*farm)) {
	t.Helper()
	runFarm(t, servers, false, test)
}

// withHosts is withFarm for hosts with direct routing.
func withHosts(t *testing.T, servers []behavior, test func(*farm)) {
	t.Helper()
	runFarm(t, servers, true, test)
}

func runFarm(t *testing.T, servers []behavior, needVIP bool, test func(*farm)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &farm{t: t, servers: servers, since: make([]time.Time, len(servers))}
		for i := range servers {
			addr := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
			key := netstate.DestinationKey{Service: netstate.ServiceKey{Key: netstate.Key{Addr: vip.Addr()}}, Addr: addr, Port: 80}
			f.service = append(f.service, ejection.Server{Key: key, Path: netstate.Path{To: vip, Via: addr}, NeedsVIP: needVIP})
		}
		f.Detector = New(Config{
			Kernel: f, Probe: f.probe, ProbeVIP: f.probeVIP,
			Drops:   func(time.Time) (drops bool) { f.locked(func() { drops = f.drops }); return drops },
			Changed: func(netstate.DestinationKey, error) {}, Log: slog.New(slog.DiscardHandler),
			Enabled: func() (enabled bool) { f.locked(func() { enabled = !f.disabled }); return enabled },
			Report:  func(health.Probe) (report health.Report) { f.locked(func() { report = f.report }); return report },
			Services: func(netip.AddrPort) (services []ejection.Service) {
				f.locked(func() {
					if !f.disabled {
						services = append(services, slices.Clone(f.service))
					}
				})
				return services
			},
		})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { f.Run(ctx) })
		defer running.Wait()
		defer cancel()
		time.Sleep(5*time.Second + time.Millisecond)
		test(f)
	})
}

func (f *farm) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *farm) set(b behavior, servers ...int) {
	for _, i := range servers {
		f.locked(func() { f.servers[i], f.since[i] = b, time.Now() })
	}
}

func (f *farm) probe(address netip.AddrPort) (err error) {
	f.locked(func() { err, f.probed = f.servers[address.Addr().As4()[3]].probe, f.probed+1 })
	if errors.Is(err, errTimedOut) {
		time.Sleep(synAttempts * synTimeout)
	}
	return err
}

func (f *farm) probeVIP(path netstate.Path) (err error) {
	f.locked(func() { err = f.servers[path.Via.As4()[3]].probeVIP })
	return err
}

func (f *farm) Waiting() (map[netstate.Path]time.Duration, error) {
	if len(f.completed) == 0 {
		return map[netstate.Path]time.Duration{}, nil
	}
	return f.AllWaiting()
}

func (f *farm) AllWaiting() (map[netstate.Path]time.Duration, error) {
	return f.ages(func(i int, age time.Duration) (time.Duration, bool) { return age, f.servers[i].failsClients }), nil
}

func (f *farm) Completed() (map[netstate.Path]time.Duration, error) {
	var stall time.Duration
	f.locked(func() { stall, f.stall = f.stall, 0 })
	time.Sleep(stall)
	return f.ages(func(i int, age time.Duration) (time.Duration, bool) {
		if f.admitted != nil {
			age = time.Since(f.admitted[i])
		} else if !f.servers[i].failsClients {
			age = 0
		}
		return age, age < time.Minute
	}), nil
}

func (f *farm) ages(of func(server int, age time.Duration) (time.Duration, bool)) map[netstate.Path]time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	ages := map[netstate.Path]time.Duration{}
	for i, server := range f.service {
		if age, listed := of(i, time.Since(f.since[i])); listed {
			ages[server.Path] = age
		}
	}
	return ages
}

func (f *farm) Stop() error { f.locked(func() { f.stopped = true }); return nil }

func (f *farm) Close() {}

func (*farm) vipKey() netstate.Key { return netstate.Key{Addr: vip.Addr()} }

// after waits, and compares the ejected servers.
func (f *farm) after(wait time.Duration, want ...int) {
	f.t.Helper()
	time.Sleep(wait)
	var got []int
	for key := range f.Ejected(f.vipKey()) {
		got = append(got, int(key.Addr.As4()[3]))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.t.Errorf("ejected servers (-want +got):\n%s", cmp.Diff(want, got))
	}
}

func TestDeadHostIsEjectedUntilItAnswers(t *testing.T) {
	for limit, failure := range map[time.Duration]behavior{300 * time.Millisecond: dead, 800 * time.Millisecond: silent} {
		withFarm(t, make([]behavior, 2), func(f *farm) {
			f.set(failure, 0)
			f.after(limit, 0)
			f.after(10*time.Minute, 0)
			if f.total.Load() != 1 {
				f.t.Errorf("the server was ejected %d times, want once", f.total.Load())
			}
			f.set(behavior{}, 0)
			f.after(1100 * time.Millisecond)
		})
	}
}

func TestFullConntrackTableExcusesOnlyTimeouts(t *testing.T) {
	withFarm(t, make([]behavior, 2), func(f *farm) {
		f.locked(func() { f.drops = true })
		f.set(silent, 0)
		f.after(time.Minute)
		f.set(dead, 0)
		f.after(2*time.Second, 0)
	})
}

func TestNoEjectionWithoutBothKindsOfEvidence(t *testing.T) {
	blocked := behavior{probe: errTimedOut}
	for name, tc := range map[string]struct{ before, after [2]behavior }{
		"clients abandon their handshakes": {after: [2]behavior{{failsClients: true}}},
		"only the probe fails":             {after: [2]behavior{blocked}},
		"the probe cannot be sent":         {after: [2]behavior{{failsClients: true, probe: health.ErrInconclusive}}},
		"the other probe fails too":        {after: [2]behavior{dead, blocked}},
		"no server completes handshakes":   {after: [2]behavior{dead, {failsClients: true}}},
		"a firewall always blocked probes": {before: [2]behavior{blocked}, after: [2]behavior{silent}},
	} {
		t.Run(name, func(t *testing.T) {
			withFarm(t, tc.before[:], func(f *farm) {
				f.set(tc.after[0], 0)
				f.set(tc.after[1], 1)
				time.Sleep(2 * time.Minute)
				if f.total.Load() != 0 {
					f.t.Errorf("%d ejections, want none", f.total.Load())
				}
			})
		})
	}
}

func TestAtMostHalfOfTheServersAreEjected(t *testing.T) {
	withFarm(t, make([]behavior, 5), func(f *farm) {
		f.set(silent, 0, 1, 2, 3)
		time.Sleep(time.Minute)
		if f.total.Load() != 2 {
			f.t.Errorf("%d of 5 servers were ejected, want 2", f.total.Load())
		}
	})
}

func TestServerWithChecksReturnsAfterTheyPass(t *testing.T) {
	withFarm(t, make([]behavior, 2), func(f *farm) {
		f.locked(func() { f.service[0].Checks, f.report.LastAttempt = make([]health.Probe, 1), time.Now() })
		f.set(dead, 0)
		f.after(time.Second, 0)
		f.set(behavior{}, 0)
		f.after(5*time.Second, 0)
		f.locked(func() { f.report = health.Report{LastAttempt: time.Now(), LastError: "status 503"} })
		f.after(5*time.Second, 0)
		f.locked(func() { f.report.LastError = "" })
		f.after(1100 * time.Millisecond)
	})
}

func TestServerThatNeverAnsweredAProbeGetsAnotherChance(t *testing.T) {
	withFarm(t, []behavior{dead, {}}, func(f *farm) {
		f.after(0, 0)
		f.set(behavior{probe: dead.probe}, 0)
		f.after(unverifiedTimeout)
	})
}

func TestDisablingEndsEjectionsAndTheObservation(t *testing.T) {
	withFarm(t, []behavior{dead, {}}, func(f *farm) {
		f.after(0, 0)
		f.locked(func() { f.disabled = true })
		f.after(2 * time.Second)
		f.locked(func() {
			if !f.stopped {
				f.t.Error("the kernel still records handshakes")
			}
		})
	})
}

func TestProbesAreRateLimited(t *testing.T) {
	withFarm(t, make([]behavior, 3), func(f *farm) {
		f.set(behavior{failsClients: true}, 0)
		time.Sleep(time.Minute)
		f.locked(func() {
			// One per second for the suspect, and one per minute for each server.
			if f.probed < 50 || f.probed > 60+2*3 {
				f.t.Errorf("%d probes in a minute, want about 60", f.probed)
			}
		})
	})
}

func TestDetectionWorksAfterTheNodeWasBusy(t *testing.T) {
	for name, disturb := range map[string]func(*farm){
		"late probes": func(f *farm) {
			time.Sleep(verifyInterval - 5*time.Second)
			f.set(behavior{probe: errTimedOut}, 0)
			time.Sleep(3 * time.Second)
		},
		"a stall": func(f *farm) {
			f.locked(func() { f.stall = 3 * time.Second })
			time.Sleep(10 * time.Second)
		},
		"two stalls": func(f *farm) {
			for range 2 {
				f.locked(func() { f.stall = 3 * time.Second })
				time.Sleep(10 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFarm(t, make([]behavior, 2), func(f *farm) {
				disturb(f)
				f.set(dead, 0)
				f.after(300*time.Millisecond, 0)
			})
		})
	}
}
