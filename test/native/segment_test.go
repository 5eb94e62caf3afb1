//go:build rig

package native

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// nodesPerSegment includes the worker, which comes last.
const nodesPerSegment = 4

// layout describes a segment. The zero value has two directors with the defaults, a gateway and one VIP.
type layout struct {
	version         version
	keepalived      bool
	heartbeat       time.Duration
	directors, vips int
	// realTime gives keepalived the scheduling policy SCHED_RR. Directors have no such setting.
	realTime bool
	// noGateway also removes the real server. worker adds a node that is no director.
	noGateway, worker bool
	// control marks a second copy of the baseline, whose results show how much equal programs differ.
	control bool
}

func (l layout) String() string {
	switch {
	case l.control:
		return layout{heartbeat: l.heartbeat}.String() + ", control"
	case l.version == earlier:
		return layout{heartbeat: l.heartbeat}.String() + ", baseline"
	case l.realTime:
		l.realTime = false
		return l.String() + ", real-time"
	case l.keepalived && l.heartbeat == 0:
		return "keepalived, defaults (1 s, priority 100)"
	case l.keepalived:
		return fmt.Sprintf("keepalived, %d ms, priority %d", l.heartbeat.Milliseconds(), vrrpPriority)
	case l.heartbeat > 0:
		return fmt.Sprintf("ours, %d ms", l.heartbeat.Milliseconds())
	default:
		return "ours, defaults (50 ms, longer wait)"
	}
}

// segment is a pool on an L2 network of its own, so that many can fail at the same time.
type segment struct {
	layout

	rig    *rigtest.Rig
	number int
	// name is that of the pool, the bridge, and the host that is the gateway and the real server.
	name        string
	api         *apiProxy
	capture     capture
	nodes, down []*rigtest.Node
	// active sent the last announcement, and moves counts its changes.
	active *rigtest.Node
	moves  int
}

// newSegments returns running segments.
func newSegments(t *testing.T, layouts ...layout) (all []*segment) {
	t.Helper()
	r := rigtest.NewEmpty(t)
	t.Setenv(programs.Keepalived.Env(), strings.Join(rigtest.Debian("keepalived"), " "))
	for i, l := range layouts {
		s := &segment{layout: l, rig: r, number: i, name: fmt.Sprint("segment", i), api: newAPIProxy(t)}
		s.addHosts(t, r)
		if !s.keepalived {
			s.addObjects(t, r)
		}
		all = append(all, s)
	}
	for _, s := range all {
		for _, node := range s.nodes {
			s.start(t, node)
		}
	}
	for _, s := range all {
		s.settle(t)
	}
	return all
}

func (s *segment) address(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(100 + s.number), byte(n >> 8), byte(n)})
}

func (s *segment) addresses() (vips []netip.Addr) {
	for i := range max(s.vips, 1) {
		vips = append(vips, s.address(257+i))
	}
	return vips
}

func (s *segment) attach(host network.Host, n int) network.Host {
	host.Bridge = s.name
	host.Addresses = []string{s.address(n).String() + "/16"}
	host.Setup = nil
	if n > 1 && !s.noGateway {
		host.Setup = []string{"route replace default via " + s.address(1).String()}
	}
	return host
}

func addBridge(t *testing.T, name string) {
	t.Helper()
	rigtest.Sh(t, "", "ip link add "+name+" arp off up type bridge forward_delay 0 mcast_snooping 0")
	t.Cleanup(func() { rigtest.Sh(t, "", "ip link delete "+name) })
}

func (s *segment) addHosts(t *testing.T, r *rigtest.Rig) {
	t.Helper()
	addBridge(t, s.name)
	router := s.attach(network.Plain(s.name, 1), 1)
	if s.noGateway {
		router.Addresses = nil
	}
	rigtest.Must(t, network.Add(t.Context(), router))
	s.capture = newCapture(t, s.name, syscall.ETH_P_ARP)
	host := func(i int) network.Host { return s.attach(network.Director(1+nodesPerSegment*s.number+i), 10+i) }
	for i := range cmp.Or(s.directors, 2) {
		node := r.AddNode(t, host(i), map[string]string{"pool": s.name})
		node.Director.Flags = []string{"--kubeconfig", s.api.kubeconfig}
		s.version.install(node)
		s.nodes = append(s.nodes, node)
	}
	if s.worker {
		r.AddNode(t, host(nodesPerSegment-1), nil)
	}
}

func (s *segment) addObjects(t *testing.T, r *rigtest.Rig) {
	t.Helper()
	object := objects.Pool()
	object.Name = s.name
	object.Spec.NodeSelector.MatchLabels = map[string]string{"pool": s.name}
	object.Spec.Gossip.HeartbeatInterval = metav1.Duration{Duration: s.heartbeat}
	subnet := []v1alpha1.AddressRange{v1alpha1.AddressRange(s.address(0).String() + "/16")}
	object.Spec.Allow = []v1alpha1.AllowRule{{Addresses: subnet, RealServers: subnet}}
	r.Create(t, object)
	s.serve(t, s.addresses())
}

func (s *segment) serve(t *testing.T, vips []netip.Addr) {
	t.Helper()
	for _, vip := range vips {
		vs := harness.VirtualServer("vip-"+strings.ReplaceAll(vip.String(), ".", "-"), vip, []netip.Addr{s.address(1)})
		vs.Spec.DirectorPoolName = s.name
		// Like keepalived's VRRP process, the directors check nothing.
		vs.Spec.Ports[0].Protocol = v1alpha1.ProtocolUDP
		vs.Spec.HealthChecks = nil
		rigtest.Must(t, s.rig.API.Create(t.Context(), vs))
	}
}

// vrrpPriority is the highest that a backup can have. It gives the shortest Skew_Time (RFC 5798), and so the fastest takeover.
const vrrpPriority = 254

// vrrpConfig lists one VIP in advertisements, which hold at most 255.
const vrrpConfig = `global_defs {
	vrrp_version 3
	vrrp_garp_master_repeat 1
	%s
}
vrrp_instance bench {
	state BACKUP
	nopreempt
	interface eth0
	virtual_router_id 51
	priority %d
	advert_int %g
	virtual_ipaddress {
		%s
	}
	virtual_ipaddress_excluded {
		%s
	}
}
`

// defaultVRRPConfig has only the settings that keepalived requires.
const defaultVRRPConfig = `vrrp_instance bench {
	interface eth0
	virtual_router_id 51
	virtual_ipaddress {
		%s
	}
}
`

func (s *segment) start(t *testing.T, node *rigtest.Node) {
	t.Helper()
	if !s.keepalived {
		node.Director.Start(t)
		return
	}
	var vips []string
	for _, vip := range s.addresses() {
		vips = append(vips, vip.String())
	}
	scheduling := ""
	if s.realTime {
		// The limit is in microseconds. With the default, a stalled virtual CPU can end the process.
		scheduling = "vrrp_rt_priority 50\nvrrp_rlimit_rttime 1000000"
	}
	config := fmt.Sprintf(vrrpConfig, scheduling, vrrpPriority, s.heartbeat.Seconds(), vips[0], strings.Join(vips[1:], "\n"))
	if s.heartbeat == 0 {
		config = fmt.Sprintf(defaultVRRPConfig, vips[0])
	}
	startKeepalived(t, node.Name, config)
}

// observe returns the new announcements, and follows the active node.
func (s *segment) observe(t *testing.T) []announcement {
	t.Helper()
	all := s.capture.announcements(t)
	for _, a := range all {
		if i := slices.IndexFunc(s.nodes, func(n *rigtest.Node) bool { return n.MAC == a.mac }); i >= 0 && s.nodes[i] != s.active {
			s.active = s.nodes[i]
			s.moves++
		}
	}
	return all
}

func (s *segment) standbys() []*rigtest.Node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(n *rigtest.Node) bool { return n == s.active })
}

// settle waits until one node is active, and the others can take over.
func (s *segment) settle(t *testing.T) {
	t.Helper()
	rigtest.Eventually(t, 2*time.Minute, func() error {
		if s.observe(t); s.active == nil {
			return fmt.Errorf("%s has no announcement", s.name)
		}
		return nil
	})
	for _, node := range s.standbys() {
		switch {
		case s.keepalived && s.heartbeat == 0:
			// With preemption, a node that has returned can take the VIP back after three intervals.
			time.Sleep(5 * time.Second)
		case s.keepalived:
			time.Sleep(time.Second)
		case s.noGateway && !s.worker:
			node.AwaitCondition(t, v1alpha1.ConditionEarlyTakeover, v1alpha1.ReasonNoReferenceHost)
		default:
			node.Director.AwaitReady(t)
			node.AwaitCondition(t, v1alpha1.ConditionEarlyTakeover, v1alpha1.ReasonReady)
		}
	}
}

// freeze silences a node, and returns when. Removing it would take CPU time from the takeover, so reboot does that.
func (s *segment) freeze(t *testing.T, node *rigtest.Node) time.Time {
	t.Helper()
	pids, err := network.Processes(node.Name)
	rigtest.Must(t, err)
	at := time.Now()
	rigtest.Must(t, network.Signal(pids, syscall.SIGSTOP))
	rigtest.Must(t, network.Cut(t.Context(), node.Name, network.LAN))
	s.down = append(s.down, node)
	return at
}

// powerCut returns the time until another node has announced every VIP.
func (s *segment) powerCut(t *testing.T) (took time.Duration) {
	t.Helper()
	s.observe(t)
	dead := s.active
	cut := s.freeze(t, dead)
	announced := map[netip.Addr]bool{}
	for len(announced) < max(s.vips, 1) {
		if time.Since(cut) > 30*time.Second {
			t.Fatalf("%d VIPs were announced after %s lost power", len(announced), dead)
		}
		time.Sleep(60 * time.Millisecond)
		for _, a := range s.observe(t) {
			if a.mac != dead.MAC && !announced[a.vip] {
				announced[a.vip] = true
				took = a.at.Sub(cut)
			}
		}
	}
	return took
}

// awaitLease waits until the active director holds the Lease.
func (s *segment) awaitLease(t *testing.T) {
	t.Helper()
	if s.keepalived {
		return
	}
	rigtest.Eventually(t, time.Minute, func() error {
		if holder := *s.lease(t).HolderIdentity; holder != s.active.Name {
			return fmt.Errorf("%s announces, but %q holds the Lease", s.active, holder)
		}
		return nil
	})
}

// reboot restarts the frozen nodes.
func (s *segment) reboot(t *testing.T) {
	t.Helper()
	for _, node := range s.down {
		node.PowerOff(t)
		node.Boot(t)
		s.start(t, node)
	}
	s.down = nil
	s.settle(t)
}

// roleChanges returns the counter of a running director.
func roleChanges(t *testing.T, node *rigtest.Node) (total int) {
	t.Helper()
	for series, value := range node.Director.Metrics(t) {
		if strings.HasPrefix(series, "lvs_director_transitions_total") {
			total += int(value)
		}
	}
	return total
}
