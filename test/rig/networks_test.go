//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// vipsByLink lists the VIPs of TestSeveralInterfaces. vlan10 is the primary interface.
var vipsByLink = map[string][]string{"vlan10": {"192.168.10.200", "fd00:10::200"}, "vlan20": {"192.168.20.200", "fd00:20::200"}}

// lanGateways make eth0 a third interface, whose cable the rig can pull.
var lanGateways = []string{"192.168.11.254", "fd00:11::254"}

// multihomed is a pair of directors on the LAN and on two VLANs.
type multihomed struct {
	pool
	log *announcementLog
}

func TestSeveralInterfaces(t *testing.T) {
	m := newMultihomed(t)
	t.Run("clients on each VLAN", m.servesEachVLAN)
	t.Run("the bond changes its port", m.announcesPortChange)
	t.Run("the active director loses carrier", m.movesWithoutCarrier)
	t.Run("pods through a node", m.keepsPodTrafficOnItsVLAN)
	t.Run("a link goes silent", m.movesFromSilentLink)
	t.Run("a VLAN is deleted and added again", m.followsRecreatedVLAN)
	t.Run("unusable gateways", m.reportsUnusableGateways)
	t.Run("both lose a link, then one its power", m.survivesPowerCutWithDeadLink)
	t.Run("the last director leaves", m.restoresInterfaces)
	for _, link := range []string{"vlan10", "vlan20", "eth0"} {
		for _, address := range addressesOn(link) {
			for _, a := range m.log.of(address, time.Time{}) {
				if a.link != link || a.router != (address == lanGateways[1]) {
					t.Fatalf("received %+v, want it only on %s, and the router flag only for a gateway", a, link)
				}
			}
		}
	}
}

func addressesOn(link string) []string {
	if link == "eth0" {
		return lanGateways
	}
	return vipsByLink[link]
}

func nameOfVIP(vip string) string {
	return "web-" + strings.NewReplacer(".", "-", ":", "-").Replace(vip)
}

func newMultihomed(t *testing.T) multihomed {
	t.Helper()
	m := multihomed{pool: pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.168.10.200/29", "fd00:10::200/125", "192.168.20.200/29", "fd00:20::200/125", "0.0.0.0/0"}
		spec.Allow[0].RealServers = []v1alpha1.AddressRange{"192.168.0.0/16", "fd00::/16"}
		for _, address := range lanGateways {
			spec.Gateways = append(spec.Gateways, v1alpha1.Gateway{Address: v1alpha1.IPAddress(address)})
		}
	})}}
	addTrunkSwitch(t)
	joinTrunk(t, network.Client, 10)
	joinTrunk(t, network.RS1, 135)
	m.log = logAnnouncements(t, "vlan10", "vlan20", "eth0")
	for n := 1; n <= 2; n++ {
		node := m.AddNode(t, network.Director(n), map[string]string{objects.DirectorLabel: "true"})
		m.Directors = append(m.Directors, node)
		joinTrunk(t, node.Name, 20+n)
		ipOn(t, node.Name, "link add cni0 up type bridge", fmt.Sprintf("address add 10.244.%d.1/24 dev cni0", n))
		node.Director.Start(t)
	}
	var servers []*v1alpha1.VirtualServer
	for _, vip := range slices.Concat(vipsByLink["vlan10"], vipsByLink["vlan20"]) {
		servers = append(servers, rigtest.Web(nameOfVIP(vip), vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.RealServers = []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(strings.TrimSuffix(vip, "200") + "135")}}
		}))
	}
	m.Serve(t, servers...)
	m.AwaitCandidates(t)
	m.awaitGossip(t, 1)
	m.awaitInterfaces(t, v1alpha1.ReasonReady, m.Directors...)
	return m
}

func (multihomed) awaitInterfaces(t *testing.T, reason string, nodes ...*rigtest.Node) {
	t.Helper()
	for _, node := range nodes {
		node.AwaitCondition(t, v1alpha1.ConditionInterfacesReady, reason)
	}
}

func (multihomed) wantServed(t *testing.T) {
	t.Helper()
	for _, vip := range slices.Concat(vipsByLink["vlan10"], vipsByLink["vlan20"]) {
		rigtest.Get(t, network.Client, "http://"+rigtest.HTTP(vip))
	}
}

// wantMove fails the test unless a node announces all addresses of the links within a limit.
func (m multihomed) wantMove(t *testing.T, to *rigtest.Node, since time.Time, limit time.Duration, links ...string) {
	t.Helper()
	var took time.Duration
	for _, link := range links {
		mac := linkOn(t, to.Name, link).HardwareAddr.String()
		for _, address := range addressesOn(link) {
			rigtest.Eventually(t, 2*maxOutage, func() error {
				for _, a := range m.log.of(address, since) {
					if a.mac == mac {
						took = max(took, a.at.Sub(since))
						return nil
					}
				}
				return fmt.Errorf("%s has not announced %s", to, address)
			})
		}
	}
	t.Logf("all addresses moved within %s", took)
	if took > limit {
		t.Errorf("want at most %s", limit)
	}
	m.AwaitHolder(t, to)
	m.wantServed(t)
}

func (m multihomed) servesEachVLAN(t *testing.T) {
	active, _ := m.roles(t)
	m.wantServed(t)
	if tracked := rigtest.Sh(t, active.Name, "conntrack -L -p tcp -f ipv4; conntrack -L -p tcp -f ipv6"); strings.Contains(tracked, "200 sport") {
		t.Errorf("clients are tracked, and so may be masqueraded:\n%s", tracked)
	}
	status := active.DirectorStatus(t)
	names := []string{status.Interface}
	for _, link := range status.SecondaryInterfaces {
		names = append(names, link.Name)
	}
	if want := []string{"vlan10", "eth0", "vlan20"}; !slices.Equal(names, want) {
		t.Errorf("the status lists %v, want %v", names, want)
	}
	active.AwaitCondition(t, v1alpha1.ConditionGatewaysReady, v1alpha1.ReasonReady)
	for _, gateway := range lanGateways {
		rigtest.Sh(t, network.RS2, "busybox ping -c 1 -W 5 "+gateway)
	}
	awaitOutput(t, 0, network.RS2, "ip neighbor show "+lanGateways[1], active.MAC+" router", true)
}

func (m multihomed) announcesPortChange(t *testing.T) {
	rigtest.Long(t)
	active, _ := m.roles(t)
	time.Sleep(3 * time.Second) // The first announcements must be over.
	since := time.Now()
	ipOn(t, active.Name, "link set bond0 type bond active_slave port1")
	time.Sleep(3 * time.Second)
	for _, vip := range slices.Concat(vipsByLink["vlan10"], vipsByLink["vlan20"]) {
		// A scheduled repetition would be one frame, or two with IPv4.
		if got := m.log.of(vip, since); len(got) < 3 {
			t.Errorf("%s was announced %d times after the change, want a burst", vip, len(got))
		}
	}
	m.wantServed(t)
}

func (m multihomed) movesWithoutCarrier(t *testing.T) {
	active, standby := m.roles(t)
	// A standby that probed just before it saw the first Lease holds the VIP back for 8 s.
	rigtest.Eventually(t, 20*time.Second, func() error {
		if occupied := standby.DirectorStatus(t).OccupiedAddresses; len(occupied) > 0 {
			return fmt.Errorf("%s takes %v for another host's", standby, occupied)
		}
		return nil
	})
	heal := active.Cut(t, network.Cable)
	m.wantMove(t, standby, time.Now(), time.Second, "vlan10", "vlan20", "eth0")
	m.awaitInterfaces(t, v1alpha1.ReasonLinkDown, active)
	heal()
	m.awaitInterfaces(t, v1alpha1.ReasonReady, m.Directors...)
}

func (m multihomed) movesFromSilentLink(t *testing.T) {
	rigtest.Long(t)
	active, standby := m.roles(t)
	heal := active.Cut(t, network.LAN)
	m.wantMove(t, standby, time.Now(), maxOutage, "vlan10", "vlan20", "eth0")
	m.awaitInterfaces(t, v1alpha1.ReasonNeighborsSilent, active)
	heal()
	m.awaitInterfaces(t, v1alpha1.ReasonReady, m.Directors...)
}

// followsRecreatedVLAN changes the standby, which the power cut later makes active.
func (m multihomed) followsRecreatedVLAN(t *testing.T) {
	rigtest.Long(t)
	_, standby := m.roles(t)
	ipOn(t, standby.Name, "link delete vlan20")
	m.awaitInterfaces(t, v1alpha1.ReasonLinkDown, standby)
	m.AwaitCandidates(t)
	ipOn(t, standby.Name, "link add bond1 address 52:54:00:20:00:01 type bond mode balance-alb", "link add port2 type veth", "link set port2 master bond1",
		"link add link bond1 name vlan20 type vlan id 20")
	rigtest.Eventually(t, 20*time.Second, func() error {
		if c := standby.AwaitCondition(t, v1alpha1.ConditionInterfacesReady, v1alpha1.ReasonLinkDown); !strings.Contains(c.Message, "balance-alb") {
			return fmt.Errorf("%+v does not name the bond's mode", c)
		}
		return nil
	})
	ipOn(t, standby.Name, "link delete bond1", "link add link bond0 name vlan20 up type vlan id 20",
		"address add 192.168.20.29/24 dev vlan20", "address add fd00:20::29/64 dev vlan20")
	m.awaitInterfaces(t, v1alpha1.ReasonReady, standby)
	awaitOutput(t, 10*time.Second, standby.Name, "cat /proc/sys/net/ipv4/conf/vlan20/arp_ignore", "1", true)
	awaitOutput(t, 10*time.Second, standby.Name, "ip route show table local 192.168.20.200", "src 192.168.20.29", true)
}

func (m multihomed) reportsUnusableGateways(t *testing.T) {
	rigtest.Long(t)
	set := func(more string) {
		m.PatchPool(t, fmt.Sprintf(`{"spec":{"gateways":[{"address":%q},{"address":%q}%s]}}`, lanGateways[0], lanGateways[1], more))
	}
	for address, reason := range map[string]string{"192.168.30.1": v1alpha1.ReasonGatewayUnusable, "192.168.20.10": v1alpha1.ReasonAddressClaimed} {
		set(`,{"address":"` + address + `"}`)
		wantMentions(t, m.Directors[0].AwaitCondition(t, v1alpha1.ConditionGatewaysReady, reason), address)
	}
	set("")
	m.Directors[0].AwaitCondition(t, v1alpha1.ConditionGatewaysReady, v1alpha1.ReasonReady)
}

func (m multihomed) survivesPowerCutWithDeadLink(t *testing.T) {
	active, standby := m.roles(t)
	m.wantStableRoles(t, func() {
		active.Cut(t, network.Cable)
		standby.Cut(t, network.Cable)
		m.awaitInterfaces(t, v1alpha1.ReasonLinkDown, active, standby)
		time.Sleep(time.Second)
	})
	ipOn(t, trunkSwitch, "link set "+active.Name+"-0 nomaster", "link set "+active.Name+"-1 nomaster")
	since := time.Now()
	active.PowerOff(t)
	m.wantMove(t, standby, since, guaranteed(takeoverBound), "vlan10", "vlan20")
}

func (m multihomed) restoresInterfaces(t *testing.T) {
	rigtest.Long(t)
	last, other := m.roles(t)
	rigtest.Must(t, m.API.SetNodeReady(t.Context(), other.Name, corev1.ConditionUnknown))
	const loneVIPs = "for v in 4 6; do nft list set netdev lvs-operator-failstatic-vlan20 lone$v; done"
	for _, vip := range vipsByLink["vlan20"] {
		awaitOutput(t, 20*time.Second, last.Name, loneVIPs, vip, true)
	}
	last.Director.Kill(t)
	ipOn(t, network.Client, "neighbor flush all")
	m.wantServed(t)
	last.Unlabel(t, objects.DirectorLabel)
	last.Director.Start(t)
	awaitOutput(t, time.Minute, last.Name, "cd /proc/sys/net/ipv4/conf/vlan20; echo $(cat arp_ignore arp_announce accept_local)", "0 0 0", true)
	awaitOutput(t, 0, last.Name, "ip -br address show dev vlan20", "20::200", false)
	awaitOutput(t, 0, last.Name, "ip -br address show dev vlan20", "20.200", false)
	awaitOutput(t, time.Minute, last.Name, armedVIPs, "vlan20", false)
}

// keepsPodTrafficOnItsVLAN sends from behind the router. The node drops requests on the wrong VLAN,
// and the router drops replies on the wrong VLAN.
func (m multihomed) keepsPodTrafficOnItsVLAN(t *testing.T) {
	rigtest.Long(t)
	joinTrunk(t, network.Router, 1)
	host, labels := network.Worker(1), map[string]string{"app": "web"}
	host.Setup, host.Sysctls = nil, []string{"net.ipv4.conf.all.rp_filter=1", "net.ipv6.conf.all.forwarding=1"}
	worker := m.AddNode(t, host, nil)
	joinTrunk(t, worker.Name, 31)
	for _, vlan := range []string{"10", "20"} {
		filter := `nft 'table inet vlanV { chain in { type filter hook prerouting priority -400;
iifname != vlanV ip FIELD 192.168.V.201 drop; iifname != vlanV ip6 FIELD fd00:V::201 drop; }; }'`
		rigtest.Sh(t, network.Router, strings.NewReplacer("V", vlan, "FIELD", "saddr").Replace(filter))
		rigtest.Sh(t, worker.Name, strings.NewReplacer("V", vlan, "FIELD", "daddr").Replace(filter+` &&
ip route add default via 192.168.V.1 table V && ip rule add from 192.168.V.31 table V &&
ip -6 route add default via fd00:V::1 table V && ip -6 rule add from fd00:V::31 table V`))
	}
	pod := worker.AddPod(t, "pod", labels)
	ipOn(t, worker.Name, "address add fd01:31::1/64 dev veth1")
	ipOn(t, pod.Name, "address add fd01:31::2/64 dev eth0 nodad", "route add default via fd01:31::1")
	pod.Status.PodIPs = append(pod.Status.PodIPs[:1], corev1.PodIP{IP: "fd01:31::2"})
	rigtest.Must(t, m.API.Status().Update(t.Context(), pod))
	worker.Agent.Start(t)
	vips := []string{"192.168.10.201", "fd00:10::201", "192.168.20.201", "fd00:20::201"}
	for _, vip := range vips {
		m.Create(t, rigtest.Web(nameOfVIP(vip), vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.RealServers, spec.HealthChecks, spec.PodSelector = nil, nil, &metav1.LabelSelector{MatchLabels: labels}
		}))
	}
	for _, vip := range vips {
		m.AwaitReady(t, nameOfVIP(vip))
		rigtest.Get(t, network.Far, "http://"+rigtest.HTTP(vip))
	}
}
