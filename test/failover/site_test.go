//go:build rig

package failover

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const nodes = 3

var workloads = []struct {
	id, name string
	build    func(t *testing.T, heartbeat time.Duration) *site
	events   []event
}{
	{"pods", "Pods", newPodSite, []event{activeDies, standbyDies}},
	{"api", "API servers", newControlPlane, []event{activeDies, standbyDies, serverKilled}},
}

// site is three nodes with one server each, and no load balancer yet.
type site struct {
	*rigtest.Rig

	vs *v1alpha1.VirtualServer
	// port is the VIP's, and servers are the addresses and ports behind it.
	port       string
	servers    []string
	apiServers []*apiServer
	lastPort   atomic.Int32
}

func (s *site) vip() string { return string(s.vs.Spec.Addresses[0]) }

func (s *site) endpoint() string { return net.JoinHostPort(s.vip(), s.port) }

// dial uses each source port once, because IPVS sends a SYN from a known port to the earlier server.
func (s *site) dial(ctx context.Context, protocol, address string) (net.Conn, error) {
	return network.DialFrom(network.Client, func() int { return 2000 + int(s.lastPort.Add(1)) })(ctx, protocol, address)
}

// withTimers sets the heartbeat, of which zero is the default. It also spares each site the 30 s in which new directors collect connections.
func withTimers(heartbeat time.Duration) func(*v1alpha1.DirectorPoolSpec) {
	return func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Gossip.HeartbeatInterval.Duration = heartbeat
		spec.Election.Preemption.Delay = &metav1.Duration{Duration: 2 * time.Second}
	}
}

// newPodSite has routed pods, and a VirtualServer with the settings that a Service gets.
func newPodSite(t *testing.T, heartbeat time.Duration) *site {
	labels := map[string]string{"app": "web"}
	s := &site{Rig: rigtest.NewEmpty(t, withTimers(heartbeat)), port: "80"}
	s.vs = rigtest.Web("web", "192.168.11.217", func(spec *v1alpha1.VirtualServerSpec) {
		spec.HealthChecks, spec.RealServers, spec.PodSelector = nil, nil, &metav1.LabelSelector{MatchLabels: labels}
	})
	for range nodes {
		s.AddDirectorNode(t)
	}
	for i, node := range s.Directors {
		pod := node.AddPod(t, fmt.Sprint("web", i), labels)
		s.servers = append(s.servers, rigtest.HTTP(pod.Status.PodIP))
		for _, other := range s.Directors {
			if other != node {
				rigtest.Sh(t, other.Name, "ip route add "+pod.Status.PodIP+" via "+node.IP())
			}
		}
	}
	return s
}

// newControlPlane has the chart's objects for controlPlane.address. A node reaches the API only through one of the three servers.
func newControlPlane(t *testing.T, heartbeat time.Duration) *site {
	var chart v1alpha1.DirectorPool
	s := &site{vs: &v1alpha1.VirtualServer{}, port: "6443"}
	rigtest.Decode(t, rigtest.ControlPlaneObjects, &chart, s.vs)
	s.Rig = rigtest.NewEmpty(t, func(spec *v1alpha1.DirectorPoolSpec) { *spec = chart.Spec }, withTimers(heartbeat))
	for i := range nodes {
		host := network.Director(i + 1)
		host.Setup = append(host.Setup, "rule add to "+network.ControlPlane+" prohibit")
		node := s.AddNode(t, host, map[string]string{corev1.LabelOSStable: "linux", v1alpha1.LabelControlPlane: "", objects.DirectorLabel: "true"})
		node.Director.Flags = []string{"--control-plane=" + s.endpoint()}
		node.Agent.Flags = node.Director.Flags
		server := &apiServer{host: node.Name}
		server.start(t)
		s.Directors, s.apiServers, s.servers = append(s.Directors, node), append(s.apiServers, server), append(s.servers, node.IP()+":6443")
	}
	return s
}

// awaitActive waits until all servers answer through the VIP, and returns the index of the node to which the client sends.
func (s *site) awaitActive(t *testing.T) (active int) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		rigtest.Sh(t, network.Client, "ip neigh flush all")
		sum := (&load.SerialClient{Address: s.endpoint(), Dial: s.dial}).Send(t.Context(), 2*nodes)
		neighbor := rigtest.Sh(t, network.Client, "ip neigh show "+s.vip())
		active = slices.IndexFunc(s.Directors, func(node *rigtest.Node) bool { return strings.Contains(neighbor, node.MAC) })
		if sum.Failed > 0 || len(sum.PerServer) != nodes || active < 0 {
			return fmt.Errorf("want answers of %d servers through a node, got %+v through %q", nodes, sum, neighbor)
		}
		return nil
	})
	return active
}

// apiServer stands for a node's API server, because a real one needs too long to restart. It relays TLS, and so
// the directors' checks, to the rig's API server. It answers the client's plain HTTP itself.
type apiServer struct {
	host string
	// kill closes all sockets, as the end of a process does.
	kill func()
}

func (s *apiServer) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	listener, err := network.Listen(ctx, s.host, ":6443")
	s.kill = func() { _ = listener.Close(); cancel() }
	rigtest.Must(t, err)
	t.Cleanup(s.kill)
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go s.serve(ctx, conn)
		}
	}()
}

func (s *apiServer) serve(ctx context.Context, conn net.Conn) {
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	in := bufio.NewReader(conn)
	first, err := in.Peek(1)
	if err != nil {
		return
	}
	if first[0] == http.MethodGet[0] {
		_, _ = io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\n"+s.host)
		return
	}
	api, err := new(net.Dialer).DialContext(ctx, "tcp", network.APIServer)
	if err != nil {
		return
	}
	defer func() { _ = api.Close() }()
	go func() {
		_, _ = io.Copy(conn, api)
		_ = conn.Close()
	}()
	_, _ = io.Copy(api, in)
}
