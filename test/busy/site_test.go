//go:build rig

package busy

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	port = 5432
	// removalBound is the time of docs/concepts/guarantees.md after which a removed server gets no packet.
	removalBound = 5 * time.Second
	// refreshTime lets a kernel sync each connection that carries packets.
	refreshTime = 13 * time.Second
)

var vips = []string{"192.168.11.200", "fd00:11::200"}

func TestMain(m *testing.M) {
	rigtest.Main(m, rigtest.Options{VirtualTime: true, PreciseTimers: true})
}

// site is a pair of directors for a database whose primary is rs2. Each server's check has a port of its own, so that it
// can fail while the server keeps receiving.
type site struct {
	*rigtest.Rig

	t      *testing.T
	checks map[string]*network.Process
}

func newSite(t *testing.T) *site {
	s := &site{Rig: rigtest.New(t), t: t, checks: map[string]*network.Process{}}
	s.PatchPool(t, `{"spec":{"election":{"preemption":{"delay":"5s"}}}}`)
	s.AddDirector(t)
	s.AddDirector(t)
	for _, server := range []string{network.RS1, network.RS2} {
		s.passCheck(server)
		s.discard(server, "tcp4")
		s.discard(server, "tcp6")
		// The server does not answer, so delayed acknowledgments would make a client pause.
		rigtest.Sh(t, server, fmt.Sprintf(`ip route add 192.168.11.10 dev eth0 quickack 1; ip route add fd00:11::10 dev eth0 quickack 1
nft 'table inet discard { chain input { type filter hook input priority 1; udp dport %d drop; }; }'`, port))
	}
	for i, vip := range vips {
		s.Serve(t, rigtest.Web(fmt.Sprint("db", i), vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.Ports = []v1alpha1.Port{{Name: "tcp", Port: port, Protocol: v1alpha1.ProtocolTCP}, {Name: "udp", Port: port, Protocol: v1alpha1.ProtocolUDP}}
			spec.Scheduler = "fo"
			spec.HealthChecks[0].Port, spec.HealthChecks[0].FailureThreshold = 81, 1
		}))
	}
	s.AwaitCandidates(t)
	for _, node := range s.Directors {
		node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	}
	s.awaitServers(2, s.Directors...)
	return s
}

// discard lets a server read all that it receives.
func (s *site) discard(server, family string) {
	var listener net.Listener
	rigtest.Must(s.t, network.Do(server, func() (err error) {
		listener, err = net.Listen(family, fmt.Sprint(":", port))
		return err
	}))
	s.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			context.AfterFunc(s.t.Context(), func() { _ = conn.Close() })
			go func() { _, _ = io.Copy(io.Discard, conn) }()
		}
	}()
}

func (s *site) passCheck(server string) { s.checks[server] = rigtest.Respond(s.t, server, ":81") }

func (s *site) failCheck(server string) { rigtest.Terminate(s.t, s.checks[server], syscall.SIGKILL) }

func (s *site) awaitServers(n int, nodes ...*rigtest.Node) {
	s.t.Helper()
	// Each server has a destination for each protocol and family.
	want := fmt.Sprint(n * 2 * len(vips))
	for _, node := range nodes {
		rigtest.Eventually(s.t, time.Minute, func() error {
			if got := strings.TrimSpace(rigtest.Sh(s.t, node.Name, "ipvsadm -Sn | grep -c -- '-w [1-9]' || true")); got != want {
				return fmt.Errorf("%s has %s destinations in service, want %s", node, got, want)
			}
			return nil
		})
	}
}

func (s *site) roles() (active, standby *rigtest.Node) {
	if s.Holder(s.t, 0) == s.Directors[0] {
		return s.Directors[0], s.Directors[1]
	}
	return s.Directors[1], s.Directors[0]
}

func (s *site) handOver() {
	active, standby := s.roles()
	active.Cordon(s.t, true)
	s.AwaitHolder(s.t, standby)
}

// clients send a byte on each of their connections in one rhythm.
type clients struct {
	mu       sync.Mutex
	interval time.Duration
	sockets  []net.Conn
}

// newClients returns clients that send four times a second, because emulating a busy one takes long.
func (s *site) newClients() *clients {
	c := &clients{interval: 250 * time.Millisecond}
	go func() {
		// The clients stand for another host, which does not pause while a director uses the guest's only CPU.
		runtime.LockOSThread()
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0)
		for next := time.Now(); s.t.Context().Err() == nil; {
			c.mu.Lock()
			sockets, interval := c.sockets, c.interval
			c.mu.Unlock()
			if len(sockets) == 0 {
				time.Sleep(interval)
			}
			// The clients take turns, because one deletion would otherwise hit or miss them all. Go's timers are too coarse for that.
			for _, socket := range sockets {
				_, _ = socket.Write([]byte{1}) // The servers' counters show the result.
				next = time.Now().Add(max(0, time.Until(next)+interval/time.Duration(len(sockets))))
				_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(time.Until(next)))), nil)
			}
		}
	}()
	return c
}

// connect adds connections to each VIP.
func (s *site) connect(c *clients, protocol string) {
	for _, vip := range slices.Repeat(vips, map[string]int{"tcp": 2, "udp": 1}[protocol]) {
		socket, err := network.Dial(network.Client)(s.t.Context(), protocol, netip.AddrPortFrom(netip.MustParseAddr(vip), port).String())
		rigtest.Must(s.t, err)
		s.t.Cleanup(func() { _ = socket.Close() })
		c.mu.Lock()
		c.sockets = append(c.sockets, socket)
		c.mu.Unlock()
	}
}

// hurry makes the clients send every millisecond.
func (c *clients) hurry() {
	c.mu.Lock()
	c.interval = time.Millisecond
	pause := c.interval + 250*time.Millisecond
	c.mu.Unlock()
	time.Sleep(pause)
}

// wantPackets fails the test unless a server receives, during the next second, packets of a protocol in both families, or in neither.
func (s *site) wantPackets(server, protocol string, want bool) {
	s.t.Helper()
	const count = `nft 'table inet count { chain input { type filter hook input priority 0; meta nfproto ipv4 %[1]s dport %[2]d counter; ` +
		`meta nfproto ipv6 %[1]s dport %[2]d counter; }; }'; sleep 1; nft list table inet count; nft delete table inet count`
	counters := rigtest.Sh(s.t, server, fmt.Sprintf(count, protocol, port))
	if silent := strings.Count(counters, "packets 0 "); want && silent > 0 || !want && silent < len(vips) {
		s.t.Errorf("want packets at %s to be %t:\n%s", server, want, counters)
	}
}
