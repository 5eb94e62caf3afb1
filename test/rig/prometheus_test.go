//go:build rig

package rig

import (
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func (s site) feedsPrometheus(t *testing.T) {
	// The alert needs a minute to fire, so its cause comes first.
	s.Create(t, rigtest.Web("broken", "192.168.11.202", func(spec *v1alpha1.VirtualServerSpec) { spec.HealthChecks[0].Port = 81 }))
	rigtest.StartPrometheus(t, s.Directors[0].Director, s.Directors[1].Director, s.Directors[0].Agent, s.worker.Agent, s.worker.Manager)
	t.Run("connections are counted once across a handover", s.countsAcrossHandover)
	t.Run("a restart resets no counter", s.countsAcrossRestart)
	t.Run("only pods behind nodes have reply counters", func(t *testing.T) {
		got := rigtest.Query(t, "sgn(lvs_server_sent_bytes_total)", "namespace", "service", "pod", "node")
		if diff := cmp.Diff(map[string]float64{"default shop shop-a director1": 1, "default shop shop-b worker1": 1}, got); diff != "" {
			t.Errorf("series (-want +got):\n%s", diff)
		}
	})
	t.Run("every dashboard query returns data", queriesDashboard)
	t.Run("a failure fires only its alert", func(t *testing.T) {
		var fired map[string]float64
		rigtest.Eventually(t, 3*time.Minute, func() error {
			fired = rigtest.Query(t, `max_over_time(ALERTS{alertstate="firing"}[1h])`, "alertname", "virtualserver")
			if len(fired) == 0 {
				return fmt.Errorf("no alert has fired; pending: %v", rigtest.Query(t, "ALERTS", "alertname"))
			}
			return nil
		})
		if diff := cmp.Diff(map[string]float64{"LVSNoRealServers broken": 1}, fired); diff != "" {
			t.Errorf("alerts (-want +got):\n%s", diff)
		}
	})
}

// awaitScrape waits until Prometheus has seen all traffic so far. IPVS updates its counters every 2 s.
func awaitScrape(t *testing.T) {
	t.Helper()
	since := time.Now().Add(3 * time.Second)
	rigtest.Eventually(t, time.Minute, func() error {
		if behind := rigtest.Query(t, fmt.Sprintf("timestamp(up) < %d or up == 0", since.Unix()+1), "instance"); len(behind) > 0 {
			return fmt.Errorf("not scraped yet: %v", behind)
		}
		return nil
	})
}

// countsAcrossHandover needs enough connections to outweigh the directors' probes of each other.
func (s site) countsAcrossHandover(t *testing.T) {
	const counter = `lvs_virtualserver_connections_total{virtualserver="web"}`
	awaitScrape(t)
	before := rigtest.Query(t, counter, "node")
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 40, Timeout: rigtest.SlowResponse})
	time.Sleep(20 * time.Second)
	wantLVS(t, "handover "+s.Holder(t, 0).Name, 0, "handed over")
	time.Sleep(20 * time.Second)
	sum := stop()
	wantNoFailures(t, sum)
	awaitScrape(t)
	counted, sent := 0.0, float64(sum.Requests)
	for node, after := range rigtest.Query(t, counter, "node") {
		counted += after - before[node]
		if after-before[node] < sent/10 {
			t.Errorf("%s counted only %.0f connections, so the test proves nothing about a handover", node, after-before[node])
		}
	}
	t.Logf("the client opened %.0f connections, and the directors counted %.0f", sent, counted)
	if math.Abs(counted-sent) > sent/100 {
		t.Error("want a difference of at most 1%")
	}
}

func (s site) countsAcrossRestart(t *testing.T) {
	const pods = `sum(lvs_server_connections_total{service="shop"})`
	before, began := rigtest.Query(t, pods)[""], time.Now()
	wantNoFailures(t, rigtest.Requests(t, shopAddress, 40))
	_, standby := s.roles(t)
	for _, daemon := range []*rigtest.Daemon{standby.Director, s.worker.Agent} {
		daemon.Crash(t)
		daemon.AwaitReady(t)
	}
	awaitScrape(t)
	// Each of the two directors probes the other every 10 s.
	if got, probes := rigtest.Query(t, pods)[""]-before, 4+time.Since(began).Seconds()/5; got < 40 || got > 40+probes {
		t.Errorf("the agents counted %.0f connections, want 40 and at most %.0f probes", got, probes)
	}
	resets := rigtest.Query(t, "sum(resets(lvs_virtualserver_connections_total[1h])) + sum(resets(lvs_server_connections_total[1h]))")
	if !cmp.Equal(resets, map[string]float64{"": 0}) {
		t.Errorf("counter resets = %v, want 0", resets)
	}
	s.AwaitCandidates(t)
}

func queriesDashboard(t *testing.T) {
	text, err := os.ReadFile(rigtest.MonitoringDir + "/dashboard.json")
	rigtest.Must(t, err)
	type panel struct{ Targets []struct{ Expr string } }
	variables, queries := strings.NewReplacer("$namespace", ".+", "$virtualserver", ".+", "$__rate_interval", "1m"), 0
	for _, panel := range decode[struct{ Panels []panel }](t, string(text)).Panels {
		for _, target := range panel.Targets {
			queries++
			if len(rigtest.Query(t, variables.Replace(target.Expr))) == 0 {
				t.Errorf("%s returns no data", target.Expr)
			}
		}
	}
	if want := strings.Count(string(text), `"expr"`); queries == 0 || queries != want {
		t.Errorf("ran %d queries, want all %d", queries, want)
	}
}

// TestScrapesDoNotMoveTheLease scrapes the active director without a pause, close to its series limit.
func TestScrapesDoNotMoveTheLease(t *testing.T) {
	rigtest.Long(t)
	s := pool{rigtest.New(t)}
	s.AddDirector(t)
	s.AddDirector(t)
	s.Serve(t, rigtest.Web("wide", "192.168.11.203", func(spec *v1alpha1.VirtualServerSpec) {
		spec.HealthChecks = nil
		for port := range int32(1000) {
			spec.Ports = append(spec.Ports, v1alpha1.Port{Name: fmt.Sprint("p", port), Port: 1000 + port, Protocol: v1alpha1.ProtocolUDP})
		}
	}))
	s.AwaitCandidates(t)
	active := s.awaitStableHolder(t)
	s.wantStableRoles(t, func() {
		var scrapers sync.WaitGroup
		var answered atomic.Bool
		for range 8 {
			scrapers.Go(func() {
				for began := time.Now(); time.Since(began) < 20*time.Second; time.Sleep(100 * time.Millisecond) {
					// The director refuses some of these.
					if _, err := active.Director.Scrape(t.Context()); err == nil {
						answered.Store(true)
					}
				}
			})
		}
		scrapers.Wait()
		if !answered.Load() && rigtest.VirtualTime() {
			t.Error("the director answered no scrape, so it was not under load")
		}
		rigtest.Eventually(t, time.Minute, func() error {
			if metrics, err := active.Director.Scrape(t.Context()); len(metrics) < 18000 {
				return errors.Join(err, fmt.Errorf("a scrape has %d series, want at least 18,000", len(metrics)))
			}
			return nil
		})
	})
}
