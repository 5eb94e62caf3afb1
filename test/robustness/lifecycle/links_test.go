//go:build rig

package lifecycle

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var (
	linkTime  = flag.Duration("link-time", 4*time.Second, "the length of each measurement of TestBenchLinks")
	linkQueue = flag.Duration("link-queue", 50*time.Millisecond, "the delay of a full queue in TestBenchLinks")
)

const (
	linkMbits          = 5
	connectionsPerNode = 4
	// defaultDirectors is the number of nodes that the manager labels.
	defaultDirectors = 3
	// linkWarmUp covers the retransmission of a SYN that met a full queue.
	linkWarmUp  = 2 * time.Second
	haproxyPort = 8000
)

// The paths of TestBenchLinks.
const (
	oneLink      = "control: one node, directly"
	allLinks     = "control: all nodes, directly"
	viaOurs      = "**ours**"
	viaKubeProxy = "kube-proxy behind one node"
	viaHAProxy   = "HAProxy on one node"
)

var (
	linkPaths     = []string{oneLink, allLinks, viaOurs, viaKubeProxy, viaHAProxy}
	linkWorkloads = []struct {
		name string
		transfer
	}{
		{"Long downloads", transfer{Size: endless}},
		{"Downloads of 250 KB", transfer{Size: 250_000}},
		{"Long uploads", transfer{Upload: true, Size: endless}},
	}
)

// TestBenchLinks measures the goodput of one VIP while the nodes' links are the bottleneck. It fails if the full links
// disturb the operator, or if the controls show another bottleneck.
func TestBenchLinks(t *testing.T) {
	rigtest.Long(t)
	var results []linkResult
	for _, nodes := range []int{3, 6} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) { results = append(results, newLinkSite(t, nodes).measureAll()) })
	}
	fmt.Print(linkSection.Begin, "\n", linkTables(results), linkSection.End, "\n")
}

// linkSite has one pod on each node, and the same limit on each node's link. Its pods are routed, because the headers
// of an overlay would cost only the peers.
type linkSite struct {
	*twinSite

	load *linkLoad
	// addresses are indexed by path.
	addresses map[string][]string
}

func podAddress(ip string) string { return fmt.Sprint(ip, ":", podPort) }

func newLinkSite(t *testing.T, nodes int) *linkSite {
	s := &linkSite{load: &linkLoad{received: make([]atomic.Int64, nodes)}, twinSite: &twinSite{
		site: newEmptySite(t, 1, layout{}), policy: corev1.ServiceExternalTrafficPolicyCluster, announcers: map[*service]*machine{},
	}}
	s.serve = s.load.serve
	s.prepare = func(m *machine) { s.prepareNode(m, "Auto") }
	var hosts []network.Host
	for n := 1; n <= nodes; n++ {
		if n <= defaultDirectors {
			hosts = append(hosts, network.Director(n))
		} else {
			hosts = append(hosts, network.Worker(n-defaultDirectors))
		}
	}
	s.addMachines(hosts...)
	s.AwaitCandidates(t)
	web := &service{name: "web", replicas: nodes, families: []int{0}, twinVIP: "192.168.11.150"}
	s.services = []*service{web}
	for _, m := range s.machines {
		s.add(web, m)
	}
	s.expose(web)
	pods := s.routeToPods()
	s.addresses = map[string][]string{
		oneLink: pods[:1], allLinks: pods, viaOurs: {rigtest.HTTP(s.awaitVIP(web))},
		viaKubeProxy: {rigtest.HTTP(web.twinVIP)}, viaHAProxy: {s.startHAProxy(s.announcers[web], pods)},
	}
	s.limitLinks()
	time.Sleep(podBound)
	return s
}

func (s *linkSite) awaitVIP(v *service) string {
	rigtest.Eventually(s.t, 3*time.Minute, s.ready)
	s.awaitSynced()
	return v.vips[0]
}

// routeToPods lets the client reach the pods without a load balancer, and returns their addresses.
func (s *linkSite) routeToPods() (addresses []string) {
	for _, p := range s.pods {
		ip := p.object.Status.PodIP
		s.ip(network.Router, "route add "+ip+" via "+p.machine.IP())
		addresses = append(addresses, podAddress(ip))
	}
	return addresses
}

func (s *linkSite) startHAProxy(m *machine, servers []string) (address string) {
	address = fmt.Sprint(m.IP(), ":", haproxyPort)
	config := "global\nmaxconn 200\ndefaults\ntimeout connect 5s\ntimeout client 1m\ntimeout server 1m\n"
	config += "listen web\nmode tcp\nbalance roundrobin\nbind " + address + "\n"
	for i, server := range servers {
		config += fmt.Sprintf("server pod%d %s\n", i, server)
	}
	file := filepath.Join(network.StateDir(m.Name), "haproxy.cfg")
	s.must(os.WriteFile(file, []byte(config), 0o600))
	rigtest.Start(s.t, m.Name, rigtest.Debian("haproxy", "-db", "-f", file)...)
	return address
}

// limitLinks puts a queue with tail drop at both ends of each node's cable, so it favors no heartbeat or probe.
func (s *linkSite) limitLinks() {
	limit := fmt.Sprintf(" root tbf rate %dmbit burst 4kb latency %dms", linkMbits, linkQueue.Milliseconds())
	senders := []string{network.Far}
	for i, m := range s.machines {
		rigtest.Sh(s.t, m.Name, "tc qdisc add dev eth0"+limit)
		rigtest.Sh(s.t, "", "tc qdisc add dev "+m.SwitchPort()+limit)
		senders = append(senders, m.Name, s.pods[i].name)
	}
	// A veth pair delivers large segments whole, and the receiver would send fewer ACKs than on a wire.
	for _, host := range senders {
		s.ip(host, "link set eth0 gso_max_segs 1")
	}
}

func (s *linkSite) measureAll() linkResult {
	result := linkResult{nodes: len(s.machines), goodput: map[[2]string]float64{}, counts: map[string]float64{}}
	counters := s.readCounters()
	for _, workload := range linkWorkloads {
		for _, path := range linkPaths {
			perPod, busy := s.measure(workload.transfer, path)
			s.t.Logf("%s, %s: %.1f Mbit/s by node; the CPU was %.0f%% busy", workload.name, path, perPod, busy)
			for _, mbits := range perPod {
				result.goodput[[2]string{path, workload.name}] += mbits
			}
			result.busy = max(result.busy, busy)
			counters = s.addCounts(result.counts, counters, workload.name+", "+path)
		}
		one, all := result.goodput[[2]string{oneLink, workload.name}], result.goodput[[2]string{allLinks, workload.name}]
		if workload.Size == endless && (one < 0.9*linkMbits || all < 0.97*one*float64(result.nodes)) {
			s.t.Errorf("%s: the controls got %.1f and %.1f Mbit/s, so the links are not the only limit", workload.name, one, all)
		}
	}
	s.t.Logf("%s is the active director, and %s has the peers", s.Holder(s.t, 0), s.machines[0])
	s.printLogs()
	return result
}

// measure returns the goodput of each pod in Mbit/s, and the use of the guest's CPU in percent.
func (s *linkSite) measure(request transfer, path string) (perPod []float64, busy float64) {
	stop := s.load.start(s.t.Context(), request, s.addresses[path], connectionsPerNode*len(s.machines))
	time.Sleep(linkWarmUp)
	began, idle := time.Now(), s.idleSeconds()
	for i := range s.load.received {
		s.load.received[i].Store(0)
	}
	time.Sleep(*linkTime)
	seconds := time.Since(began).Seconds()
	for i := range s.load.received {
		perPod = append(perPod, float64(s.load.received[i].Load())*8/1e6/seconds)
	}
	busy = 100 * (1 - (s.idleSeconds()-idle)/seconds)
	stop()
	s.wait(time.Second)
	return perPod, busy
}

func (s *linkSite) idleSeconds() (idle float64) {
	text, err := os.ReadFile("/proc/uptime")
	s.must(err)
	_, err = fmt.Sscan(string(text), new(float64), &idle)
	s.must(err)
	return idle
}

// The counters of TestBenchLinks.
const (
	gossipSent        = "Gossip messages sent"
	gossipReceived    = "Gossip messages received"
	roleChanges       = "Changes of role"
	ejections         = "Ejections"
	kernelChanges     = "Changes to the active director's kernel, such as a server's weight"
	failedConnections = "Failed connections"
)

var (
	disturbances = []string{roleChanges, ejections, kernelChanges, failedConnections}
	// linkSeries maps the prefixes of series to counters.
	linkSeries = map[string]string{
		`lvs_director_gossip_events_total{event="Sent"}`:     gossipSent,
		`lvs_director_gossip_events_total{event="Received"}`: gossipReceived,
		"lvs_director_transitions_total":                     roleChanges,
		"lvs_director_ejections_total":                       ejections,
		"lvs_realserver_ejections_total":                     ejections,
		"lvs_director_kernel_operations_total":               kernelChanges,
	}
)

func (s *linkSite) readCounters() map[string]float64 {
	counters := map[string]float64{failedConnections: float64(s.load.failed.Load())}
	var daemons []*rigtest.Daemon
	for _, m := range s.machines {
		daemons = append(daemons, m.Agent)
		if m.isDirector() {
			daemons = append(daemons, m.Director)
		}
	}
	active := s.Holder(s.t, 0).Director
	for _, daemon := range daemons {
		for series, value := range daemon.Metrics(s.t) {
			for prefix, counter := range linkSeries {
				// A standby forwards nothing, and may eject a node whose full link has dropped a probe.
				if strings.HasPrefix(series, prefix) && (counter != kernelChanges || daemon == active) {
					counters[counter] += value
				}
			}
		}
	}
	for _, counter := range linkSeries {
		if _, found := counters[counter]; !found {
			s.t.Fatalf("no series counts %q", counter)
		}
	}
	return counters
}

// addCounts adds the increase of each counter to totals, and fails the test if one of them is a disturbance.
func (s *linkSite) addCounts(totals, before map[string]float64, during string) (after map[string]float64) {
	after = s.readCounters()
	for counter, value := range after {
		increase := value - before[counter]
		totals[counter] += increase
		if increase != 0 && slices.Contains(disturbances, counter) {
			s.t.Errorf("%s: %s: %.0f, want 0", during, counter, increase)
		}
	}
	return after
}
