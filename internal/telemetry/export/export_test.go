package export

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const enoughSeries = 20000

// source has identical ports, each with checked servers and one node.
type source struct {
	ports, servers int
	announced      bool
	health         telemetry.Health
	sent           *telemetry.Volume
	err            error

	starting bool

	described, measured int
}

func (s *source) VIPs() (vips []netip.Addr, ports int) {
	for i := range s.ports {
		vips = append(vips, netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)}))
	}
	return vips, s.ports
}

func (s *source) Starting() bool                     { return s.starting }
func (s *source) AwaitAnnouncements(context.Context) {}

func (s *source) Ports(only netip.Addr) (ports []telemetry.Port) {
	vips, _ := s.VIPs()
	for _, vip := range vips {
		if only.IsValid() && only != vip {
			continue
		}
		s.described++
		port := telemetry.Port{Target: telemetry.Target{VIP: vip, Port: 80, Protocol: "TCP"}, Announced: s.announced, Health: s.health}
		for j := range s.servers {
			address := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(j)}), 80)
			port.Servers = append(port.Servers,
				telemetry.Server{Kind: telemetry.RealServer, Address: address, State: "Up", Weight: 3, Checks: []telemetry.Check{{Name: "tcp", Seconds: 0.5, Failures: 2}}})
		}
		port.Servers = append(port.Servers, telemetry.Server{Kind: telemetry.Node, Weight: 1})
		ports = append(ports, port)
	}
	return ports
}

func (s *source) Measure(_ context.Context, ports []telemetry.Port) error {
	traffic := &telemetry.Traffic{Connections: 1 << 40, Received: telemetry.Volume{Packets: 20, Bytes: 900}, Sent: s.sent, Active: 7}
	for i := 0; i < len(ports) && s.err == nil; i++ {
		ports[i].Traffic, s.measured = traffic, s.measured+1
		for j := range ports[i].Servers {
			ports[i].Servers[j].Traffic = traffic
		}
	}
	return s.err
}

func (s *source) Probe(context.Context, telemetry.Port, telemetry.Senders) (telemetry.Probe, error) {
	return telemetry.Probe{}, nil
}

// scrape returns the sum of each metric, and the number of series with labels.
func scrape(t rapid.TB, from *source, maxSeries int) (sums map[string]float64, series int) {
	return gather(t, &Collector{Source: from, Director: from, MaxSeries: maxSeries, Log: slog.New(slog.DiscardHandler)})
}

func gather(t rapid.TB, collector *Collector) (sums map[string]float64, series int) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	sums = map[string]float64{}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			sums[family.GetName()] += metric.GetCounter().GetValue() + metric.GetGauge().GetValue()
			series += min(len(metric.GetLabel()), 1)
		}
	}
	return sums, series
}

func TestOnlyTheActiveDirectorReportsGauges(t *testing.T) {
	want := map[string]float64{
		"lvs_virtualserver_connections_total": 1 << 40, "lvs_virtualserver_received_packets_total": 20, "lvs_virtualserver_received_bytes_total": 900,
		"lvs_server_connections_total": 1 << 40, "lvs_server_received_packets_total": 20, "lvs_server_received_bytes_total": 900,
		"lvs_server_check_duration_seconds": 0.5, "lvs_server_check_failures_total": 2, "lvs_metrics_omitted_ports": 0, "lvs_metrics_read_failed": 0,
	}
	got, _ := scrape(t, &source{ports: 1, servers: 1}, enoughSeries)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("standby (-want +got):\n%s", diff)
	}
	want["lvs_virtualserver_active_connections"], want["lvs_virtualserver_ready_servers"], want["lvs_virtualserver_quorum_lost"] = 7, 1, 0
	want["lvs_server_active_connections"], want["lvs_server_state"], want["lvs_server_weight"] = 7, 1, 3
	got, _ = scrape(t, &source{ports: 1, servers: 1, announced: true}, enoughSeries)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("active (-want +got):\n%s", diff)
	}
}

func TestNoSeriesNamesAWorkloadWithoutALimit(t *testing.T) {
	from := &source{ports: 3, servers: 2, announced: true}
	log := slog.New(slog.DiscardHandler)
	got, _ := gather(t, &Collector{
		Source: from, Director: from, Log: log,
		Buckets:   func(context.Context) (int, error) { return 4096, nil },
		SyncScope: func(netip.Addr) (telemetry.SyncScope, bool) { return telemetry.SyncScope{Pool: "default"}, true },
	})
	want := map[string]float64{
		"lvs_director_ipvs_entries": 21, "lvs_director_ipvs_buckets": 4096, "lvs_director_sync_entries": 21, "lvs_director_sync_expected_entries": 21,
		"lvs_metrics_omitted_ports": 0, "lvs_metrics_read_failed": 0,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("director (-want +got):\n%s", diff)
	}
	got, _ = gather(t, &Collector{Source: from, Log: log})
	if diff := cmp.Diff(map[string]float64{"lvs_metrics_omitted_ports": 0, "lvs_metrics_read_failed": 0}, got); diff != "" {
		t.Errorf("agent (-want +got):\n%s", diff)
	}
}

func TestOnlyFailingPortsAreCounted(t *testing.T) {
	closed := telemetry.Health{Status: telemetry.Failing, Reason: "TargetPortClosed"}
	for name, tc := range map[string]struct {
		from           source
		limit          int
		named, counted float64
	}{
		"failing":              {source{ports: 2, announced: true, health: closed}, enoughSeries, 2, 2},
		"without named series": {source{ports: 2, announced: true, health: closed}, 0, 0, 2},
		"before the servers":   {source{ports: 2, servers: 9, announced: true, health: closed}, 2 * (seriesPerPort + 1), 2, 2},
		"on a standby":         {source{ports: 2, health: closed}, enoughSeries, 0, 0},
		"a scan":               {source{ports: 2, announced: true, health: telemetry.Health{Status: telemetry.HealthUnknown}}, enoughSeries, 0, 0},
	} {
		if got, _ := scrape(t, &tc.from, tc.limit); got["lvs_virtualserver_failing"] != tc.named || got["lvs_director_failing_ports"] != tc.counted {
			t.Errorf("%s: got %v, want %v named and %v counted ports", name, got, tc.named, tc.counted)
		}
	}
}

func TestEgressSeriesNeedALimit(t *testing.T) {
	egress := prometheus.NewGauge(prometheus.GaugeOpts{Name: "egress", Help: "Stands for the series of egress."})
	for limit, want := range map[int]bool{0: false, enoughSeries: true} {
		sums, _ := gather(t, &Collector{Source: &source{}, Egress: egress, MaxSeries: limit, Log: slog.New(slog.DiscardHandler)})
		if _, got := sums["egress"]; got != want {
			t.Errorf("with the limit %d, the series is exported: %t, want %t", limit, got, want)
		}
	}
}

// A 0 followed by the true value would show as a spike.
func TestUnreadCountersAreAbsent(t *testing.T) {
	got, _ := scrape(t, &source{ports: 1, servers: 1, announced: true, err: errors.New("no reply")}, enoughSeries)
	if _, found := got["lvs_virtualserver_connections_total"]; found || got["lvs_metrics_read_failed"] != 1 || got["lvs_virtualserver_ready_servers"] != 1 {
		t.Errorf("got %v, want the failure and the ready servers, but no counter", got)
	}
}

// A director has no traffic counters for the pods behind a node.
func TestOnlyExportedSeriesCountTowardTheLimit(t *testing.T) {
	from := &source{ports: 2, servers: 10, announced: true, err: errors.New("no counters")}
	const perServer = 4
	if got, _ := scrape(t, from, 2*(seriesPerPort+10*perServer)); got["lvs_metrics_omitted_ports"] != 0 || got["lvs_server_state"] != 20 {
		t.Errorf("got %v, want all 20 servers", got)
	}
}

func TestStartingDirectorIsNotInspected(t *testing.T) {
	from := &source{ports: 3, servers: 1, starting: true}
	if got, _ := scrape(t, from, enoughSeries); from.described+from.measured > 0 || got["lvs_metrics_omitted_ports"] != 3 {
		t.Errorf("described %d ports and exported %v, want only 3 omitted ports", from.described, got)
	}
}

// stuckSource lists its ports only after release is closed.
type stuckSource struct {
	source

	release chan struct{}
}

func (s *stuckSource) Ports(netip.Addr) []telemetry.Port {
	<-s.release
	return nil
}

func TestScrapeDoesNotOutwaitItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := &stuckSource{release: make(chan struct{})}
		defer close(stuck.release)
		collector := &Collector{Source: stuck, MaxSeries: enoughSeries, Log: slog.New(slog.DiscardHandler)}
		go collector.Collect(make(chan prometheus.Metric, 10))
		synctest.Wait()
		start := time.Now()
		got, _ := gather(t, collector)
		if diff := cmp.Diff(map[string]float64{"lvs_metrics_omitted_ports": 0, "lvs_metrics_read_failed": 1}, got); diff != "" {
			t.Errorf("the second scrape (-want +got):\n%s", diff)
		}
		if took := time.Since(start); took != requestTimeout {
			t.Errorf("the second scrape took %s, want %s", took, requestTimeout)
		}
	})
}

func TestSeriesLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from := &source{ports: rapid.IntRange(0, 8).Draw(t, "ports"), servers: rapid.IntRange(1, 4).Draw(t, "servers"), announced: true}
		limit := rapid.IntRange(1, 320).Draw(t, "limit")
		sums, series := scrape(t, from, limit)
		if series > limit || from.described != from.measured || from.measured != min(from.ports, limit/seriesPerPort) {
			t.Fatalf("exported %d series, described %d ports and measured %d", series, from.described, from.measured)
		}
		_, all := scrape(t, from, enoughSeries)
		complete := int(sums["lvs_server_state"]) / from.servers
		if int(sums["lvs_metrics_omitted_ports"]) != from.ports-complete || all <= limit && series != all {
			t.Fatalf("exported %d of %d series: %v", series, all, sums)
		}
	})
}

func TestEveryMetricIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	sums, _ := scrape(t, &source{ports: 1, servers: 1, announced: true, sent: &telemetry.Volume{}}, enoughSeries)
	for name := range sums {
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("the reference lacks %s", name)
		}
	}
}

func TestHandler(t *testing.T) {
	const local, remote, probe = "127.0.0.1:1", "192.0.2.9:1", telemetry.ProbePath + "?target="
	handler := Handler(&source{ports: 1}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }))
	for _, tc := range []struct {
		from, method, url string
		want              int
	}{
		{local, "GET", telemetry.PortsPath, http.StatusOK},
		{local, "GET", telemetry.PortsPath + "?vip=web", http.StatusBadRequest},
		{local, "POST", probe + "192.0.2.1:80/TCP", http.StatusOK},
		{local, "POST", probe + "192.0.2.1:22/TCP", http.StatusConflict},
		{remote, "GET", telemetry.PortsPath, http.StatusForbidden},
		{remote, "POST", probe + "192.0.2.1:80/TCP", http.StatusForbidden},
		{remote, "GET", "/healthz", http.StatusTeapot},
	} {
		request, response := httptest.NewRequest(tc.method, tc.url, nil), httptest.NewRecorder()
		request.RemoteAddr = tc.from
		handler.ServeHTTP(response, request)
		if response.Code != tc.want {
			t.Errorf("%s %s from %s = %d, want %d", tc.method, tc.url, tc.from, response.Code, tc.want)
		}
	}
}
