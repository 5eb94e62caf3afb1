package export

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// seriesPerPort is the most series that series.port sends.
	seriesPerPort = 6
	// maxSummedPorts bounds the work of a scrape that exports only sums. The chart's limit of 20,000 series reads as many.
	maxSummedPorts = 20000 / seriesPerPort
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"namespace", "virtualserver", "service", "vip", "port", "protocol"}, labels...), nil)
}

func describeServer(name, help string, labels ...string) *prometheus.Desc {
	return describe(name, help, append([]string{"server", "pod"}, labels...)...)
}

var (
	portConnections = describe("lvs_virtualserver_connections_total", "Connections or UDP flows that this director scheduled.")
	portPackets     = describe("lvs_virtualserver_received_packets_total", "Packets from clients that this director forwarded.")
	portCached      = describe("lvs_virtualserver_cached_packets_total", "The part of the received packets that the flow cache forwarded.")
	portDropped     = describe("lvs_virtualserver_dropped_connections_total",
		"Attempts that exceeded the connectionLimit. The first port's series covers all ports.")
	portBytes = describe("lvs_virtualserver_received_bytes_total",
		"Bytes from clients that this director forwarded, including IP headers.")
	portActive = describe("lvs_virtualserver_active_connections",
		"Established connections and handshakes. Only the active director reports them.")
	portServers = describe("lvs_virtualserver_ready_servers", "Real servers that get new connections. Only the active director reports them.")
	portQuorum  = describe("lvs_virtualserver_quorum_lost",
		"1 while the healthy weight is below the quorum. Only the active director reports it.")
	portFailing = describe("lvs_virtualserver_failing",
		"1 while the port's health is Failing, and otherwise absent. Only the active director reports it.", "reason")

	serverConnections = describeServer("lvs_server_connections_total", "Connections forwarded to the real server.")
	serverPackets     = describeServer("lvs_server_received_packets_total", "Packets forwarded to the real server.")
	serverCached      = describeServer("lvs_server_cached_packets_total", "The part of the received packets that the flow cache forwarded.")
	serverBytes       = describeServer("lvs_server_received_bytes_total", "Bytes forwarded to the real server.")
	serverSentPackets = describeServer("lvs_server_sent_packets_total", "Packets in the server's replies. Absent with DR and TUN.")
	serverSentBytes   = describeServer("lvs_server_sent_bytes_total", "Bytes in the server's replies. Absent with DR and TUN.")
	serverActive      = describeServer("lvs_server_active_connections",
		"Established connections of the real server. A director also counts handshakes.")
	serverState = describeServer("lvs_server_state",
		"1 for the real server's state on the active director: Up, Down, Unknown, Draining or Disabled.", "state")
	serverWeight  = describeServer("lvs_server_weight", "The real server's weight in the active director's kernel.")
	checkDuration = describeServer("lvs_server_check_duration_seconds",
		"Duration of this director's last attempt of the health check.", "check")
	checkFailures = describeServer("lvs_server_check_failures_total", "This director's failed attempts of the health check.", "check")

	entries = prometheus.NewDesc("lvs_director_ipvs_entries",
		"IPVS entries of the VIPs' ports: connections in any state, and templates.", nil, nil)
	failingPorts = prometheus.NewDesc("lvs_director_failing_ports",
		"Announced ports whose health is Failing. It is absent without any, and is also reported with a series limit of 0.", []string{"reason"}, nil)
	buckets = prometheus.NewDesc("lvs_director_ipvs_buckets", "The largest size of the IPVS hash table.", nil, nil)

	omittedPorts = prometheus.NewDesc("lvs_metrics_omitted_ports",
		"Ports that lack some or all of their series because of the series limit, or during startup.", nil, nil)
	readFailed = prometheus.NewDesc("lvs_metrics_read_failed",
		"1 if this scrape could not read all traffic counters from the kernel.", nil, nil)
)

// Director lets a scrape limit its work, and leave the CPU and the kernel's lock to the director's own.
type Director interface {
	// VIPs returns the sorted VIPs and the number of all their ports, without describing any server.
	VIPs() (vips []netip.Addr, ports int)
	// Starting reports whether the director is still programming the VIPs that it needs to become a candidate.
	Starting() bool
	// AwaitAnnouncements blocks while VIPs wait for their first announcement, or until the context ends.
	AwaitAnnouncements(context.Context)
}

// Collector exports the ports of a Source. It passes the kernel's counters on unchanged, so a restart
// of the process does not affect them. Standby directors omit the gauges that describe the whole
// pool, so that a sum over all directors and agents counts everything once.
type Collector struct {
	Source Source
	// Director is nil if Source is an agent, which reports only the traffic of pods.
	Director Director
	// Buckets returns the size of the IPVS hash table. It is nil for an agent.
	Buckets func(context.Context) (int, error)
	// SyncScope is director.Director.SyncScope. It is nil for an agent.
	SyncScope func(vip netip.Addr) (telemetry.SyncScope, bool)
	// Egress has an agent's series of egress. It is nil for a director.
	Egress prometheus.Collector
	// MaxSeries limits the series of ports, servers and checks. 0 disables them and those of Egress, so that no
	// series names a workload.
	MaxSeries int
	Log       *slog.Logger

	// turn keeps concurrent scrapes from occupying more than one CPU.
	turn     chan struct{}
	makeTurn sync.Once
}

// Describe implements prometheus.Collector. It sends nothing, which spares each scrape the
// comparison of every series with its descriptor.
func (c *Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	if c.MaxSeries > 0 && c.Egress != nil {
		c.Egress.Collect(out)
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	c.makeTurn.Do(func() { c.turn = make(chan struct{}, 1) })
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		// Waiting scrapes would fill the server's slots, and it would then refuse all metrics.
		c.Log.Warn("Failed to read the traffic counters", "error", "an earlier scrape is still running")
		series{out: out}.gauge(omittedPorts, 0) // The alert adds both series.
		series{out: out}.flag(readFailed, true)
		return
	}
	ports, all, err := c.read(ctx)
	if err != nil {
		c.Log.Warn("Failed to read the traffic counters", "error", err)
	}
	omitted := all - len(ports)
	if c.MaxSeries > 0 {
		omitted += c.collectPorts(out, ports)
	}
	countFailing(out, ports)
	if c.Buckets != nil && len(ports) > 0 {
		series{out: out}.gauge(entries, float64(telemetry.Entries(ports)))
		if size, err := c.Buckets(ctx); err == nil {
			series{out: out}.gauge(buckets, float64(size))
		}
	}
	if c.SyncScope != nil && err == nil {
		c.collectSync(out, ports)
	}
	series{out: out}.gauge(omittedPorts, float64(omitted))
	series{out: out}.flag(readFailed, err != nil)
}

// collectPorts sends the series of ports and their servers. It returns the number of ports whose servers exceed MaxSeries.
func (c *Collector) collectPorts(out chan<- prometheus.Metric, ports []telemetry.Port) (omitted int) {
	agent, budget := c.Director == nil, c.MaxSeries
	if !agent {
		budget -= len(ports) * seriesPerPort
	}
	// An alert depends on these series, so they precede those of all servers.
	for i := range ports {
		if port := &ports[i]; isFailing(port) && budget > 0 {
			budget--
			seriesOf(out, port).with(port.Health.Reason).gauge(portFailing, 1)
		}
	}
	for i := range ports {
		port := &ports[i]
		to := seriesOf(out, port)
		to.port(port)
		if t := port.Traffic; t != nil && t.Cached != nil && budget > 0 {
			budget--
			to.counter(portCached, t.Cached.Packets)
		}
		if port.Dropped != nil && budget > 0 {
			budget--
			to.counter(portDropped, *port.Dropped)
		}
		needed := 0
		series{count: &needed}.servers(port, agent)
		if needed > budget {
			omitted++
			continue
		}
		budget -= needed
		to.servers(port, agent)
	}
	return omitted
}

func seriesOf(out chan<- prometheus.Metric, port *telemetry.Port) series {
	return series{out: out, labels: []string{
		port.Namespace, port.VirtualServer, port.Service, port.VIP.String(), strconv.Itoa(int(port.Port)), port.Protocol,
	}}
}

func isFailing(port *telemetry.Port) bool {
	return port.Announced && port.Health.Status == telemetry.Failing
}

// countFailing sends series that name no workload, so that the alert also works with a MaxSeries of 0.
func countFailing(out chan<- prometheus.Metric, ports []telemetry.Port) {
	counts := map[string]float64{}
	for i := range ports {
		if isFailing(&ports[i]) {
			counts[ports[i].Health.Reason]++
		}
	}
	for reason, count := range counts {
		series{out: out, labels: []string{reason}}.gauge(failingPorts, count)
	}
}

// read returns the ports whose totals fit into MaxSeries with their traffic, and the number of all ports. The totals
// take precedence over servers, because alerts depend on them. With a MaxSeries of 0, it returns the ports to sum.
func (c *Collector) read(ctx context.Context) (ports []telemetry.Port, all int, err error) {
	if c.Director == nil {
		if c.MaxSeries == 0 {
			return nil, 0, nil // An agent has no sums.
		}
		ports = c.Source.Ports(netip.Addr{})
		return ports, len(ports), c.Source.Measure(ctx, ports)
	}
	vips, all := c.Director.VIPs()
	if c.Director.Starting() {
		return nil, all, nil
	}
	limit := c.MaxSeries / seriesPerPort
	if c.MaxSeries == 0 {
		limit = maxSummedPorts
	}
	for len(vips) > 0 && len(ports) < limit && ctx.Err() == nil {
		c.Director.AwaitAnnouncements(ctx)
		ports = append(ports, c.Source.Ports(vips[0])...)
		vips = vips[1:]
	}
	if len(vips) == 0 || all < len(ports) {
		all = len(ports) // The plans may have changed meanwhile.
	}
	ports = ports[:min(len(ports), limit)]
	return ports, all, errors.Join(ctx.Err(), c.Source.Measure(ctx, ports))
}

// series sends samples that share label values. If count is set, it only counts them.
type series struct {
	out    chan<- prometheus.Metric
	labels []string
	count  *int
}

func (s series) with(labels ...string) series {
	if s.count == nil {
		s.labels = slices.Concat(s.labels, labels)
	}
	return s
}

func (s series) send(desc *prometheus.Desc, kind prometheus.ValueType, value float64) {
	if s.count != nil {
		*s.count++
		return
	}
	s.out <- prometheus.MustNewConstMetric(desc, kind, value, s.labels...)
}

func (s series) counter(desc *prometheus.Desc, value uint64) {
	s.send(desc, prometheus.CounterValue, float64(value))
}

func (s series) gauge(desc *prometheus.Desc, value float64) {
	s.send(desc, prometheus.GaugeValue, value)
}

func (s series) flag(desc *prometheus.Desc, set bool) {
	value := 0.0
	if set {
		value = 1
	}
	s.gauge(desc, value)
}

func (s series) port(port *telemetry.Port) {
	if t := port.Traffic; t != nil {
		s.counter(portConnections, t.Connections)
		s.counter(portPackets, t.Received.Packets)
		s.counter(portBytes, t.Received.Bytes)
		if port.Announced {
			s.gauge(portActive, float64(t.Active))
		}
	}
	if !port.Announced || port.Proxied {
		return
	}
	ready := 0
	for i := range port.Servers {
		if server := &port.Servers[i]; server.Kind == telemetry.RealServer && server.Weight > 0 {
			ready++
		}
	}
	s.gauge(portServers, float64(ready))
	s.flag(portQuorum, port.QuorumLost)
}

func (s series) servers(port *telemetry.Port, agent bool) {
	for i := range port.Servers {
		server := &port.Servers[i]
		if server.Kind == telemetry.Node {
			continue // The node's agent reports this traffic by pod.
		}
		to := s.with(server.Address.String(), server.Pod)
		if server.Traffic != nil {
			to.serverTraffic(server.Traffic, agent || port.Announced)
		}
		if port.Announced {
			to.with(server.State).gauge(serverState, 1)
			to.gauge(serverWeight, float64(server.Weight))
		}
		for _, check := range server.Checks {
			to.with(check.Name).gauge(checkDuration, check.Seconds)
			to.with(check.Name).counter(checkFailures, check.Failures)
		}
	}
}

func (s series) serverTraffic(t *telemetry.Traffic, withActive bool) {
	s.counter(serverConnections, t.Connections)
	s.counter(serverPackets, t.Received.Packets)
	s.counter(serverBytes, t.Received.Bytes)
	if t.Cached != nil {
		s.counter(serverCached, t.Cached.Packets)
	}
	if t.Sent != nil {
		s.counter(serverSentPackets, t.Sent.Packets)
		s.counter(serverSentBytes, t.Sent.Bytes)
	}
	if withActive {
		s.gauge(serverActive, float64(t.Active))
	}
}
