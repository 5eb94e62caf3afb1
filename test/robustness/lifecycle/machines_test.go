//go:build rig

package lifecycle

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

// machine is a place in the rack. Its addresses stay when its node is replaced.
type machine struct {
	*rigtest.Node

	index int
	// original is its first host.
	original network.Host
	client   *pod
}

func (m *machine) isDirector() bool { return strings.HasPrefix(m.original.Name, "director") }

// podAddresses returns an IPv4 and an IPv6 address in the machine's pod networks.
func (m *machine) podAddresses(n int) []string {
	return []string{fmt.Sprintf("10.244.%d.%d", m.index+1, n), fmt.Sprintf("fd00:244:%d::%d", m.index+1, n)}
}

func (s *site) addMachines(hosts ...network.Host) {
	for i, host := range hosts {
		s.machines = append(s.machines, &machine{index: i, original: host})
	}
	for _, m := range s.machines {
		m.client = &pod{name: "pod-" + m.original.Name, machine: m, number: 1}
		s.register(m, m.original.Name, m.original.MAC)
	}
}

// routes returns the commands of "ip -batch" for one family, which is an index of addresses.
func (s *site) routes(m *machine, family int) (commands []string) {
	for _, other := range s.machines {
		switch {
		case other == m:
		case s.overlay:
			commands = append(commands, overlayRoute(other, family)...)
		default:
			pods := other.podAddresses(0)[family] + podPrefixLength[family]
			commands = append(commands, fmt.Sprintf("route add %s via %s", pods, netip.MustParsePrefix(other.original.Addresses[family]).Addr()))
		}
	}
	if !s.sourceRoutes {
		return append(commands, m.original.Setup[family])
	}
	if len(m.original.Back) > 0 {
		commands = append(commands, s.natRules(family)...)
	}
	own := netip.MustParsePrefix(m.original.Addresses[family])
	return append(commands,
		fmt.Sprintf("route add %s dev eth0 table 100", own.Masked()),
		fmt.Sprintf("route add default via %s table 100", own.Masked().Addr().Next()),
		fmt.Sprintf("rule add pref 99 from %s table main suppress_prefixlength 0", own.Addr()),
		fmt.Sprintf("rule add pref 100 from %s table 100", own.Addr()))
}

// register boots a machine as a new Node.
func (s *site) register(m *machine, name, mac string) {
	host := m.original
	host.Name = name
	host.MAC = mac
	host.Setup = nil
	// Pods start at once here. During duplicate address detection, their flows would get a link-local source.
	host.Sysctls = []string{"net.ipv6.conf.all.forwarding=1", "net.ipv6.conf.eth0.accept_dad=0"}
	s.Directors = slices.DeleteFunc(s.Directors, func(node *rigtest.Node) bool { return node == m.Node })
	m.Node = s.AddNode(s.t, host, map[string]string{objects.DirectorLabel: strconv.FormatBool(m.isDirector())})
	if m.isDirector() {
		s.Directors = append(s.Directors, m.Node)
	}
	s.finishBoot(m)
}

const pluginRules = `table inet plugin {
	chain postrouting {
		type nat hook postrouting priority srcnat
		ip saddr 10.244.0.0/16 ip daddr != 10.244.0.0/16 masquerade
		ip6 saddr fd00:244::/32 ip6 daddr != { fd00:244::/32, ff00::/8 } masquerade
	}
}`

func (s *site) finishBoot(m *machine) {
	if s.overlay {
		s.addOverlay(m)
	}
	for family, option := range familyOption {
		s.must(network.Batch(s.t.Context(), "ip", s.routes(m, family), option, "-n", m.Name))
	}
	s.nft(m.Name, pluginRules)
	for _, p := range append(s.podsOn(m), m.client) {
		s.run(p)
	}
	s.prepare(m)
	m.Agent.Start(s.t)
	if m.isDirector() {
		m.Director.Start(s.t)
		s.directorBoots()
	}
	if m.index == len(s.machines)-1 {
		m.Manager.Start(s.t)
	}
	s.traffic.connect(m.original.Name, m.Name)
	s.traffic.connect(m.client.name, m.client.name)
}

func (s *site) powerOff(m *machine) {
	s.logf("%s loses power", m)
	s.mayEndWith(m)
	s.must(network.Cut(s.t.Context(), m.Name, network.All))
	s.traffic.disconnect(m.original.Name)
	s.traffic.disconnect(m.client.name)
	time.Sleep(time.Second) // A real power cut takes no CPU time from the takeover.
	for _, p := range append(s.podsOn(m), m.client) {
		s.kill(p)
	}
	m.PowerOff(s.t)
}

// mayEndWith exempts the connections that cannot survive the loss of a machine.
func (s *site) mayEndWith(m *machine) {
	s.mayEnd(m.Name)
	for _, p := range append(s.podsOn(m), m.client) {
		s.mayEnd(p.name)
	}
	switch now := s.traffic.now(); {
	case s.oneNode:
		s.mayEndAll()
	case m.isDirector():
		s.expectEnding(lifecycle.Ending{OpenedAfter: now - syncBound, From: now})
	}
}

func (s *site) powerOn(m *machine) {
	m.Boot(s.t)
	s.finishBoot(m)
}

// collectGarbage deletes what Kubernetes deletes with a Node.
func (s *site) collectGarbage(node string) {
	named := metav1.ObjectMeta{Name: node}
	s.delete(&v1alpha1.Director{ObjectMeta: named})
	s.delete(&v1alpha1.RealServerNode{ObjectMeta: named})
	s.must(s.API.DeleteAllOf(s.t.Context(), &corev1.Pod{},
		client.InNamespace(objects.Namespace), client.MatchingFields{"spec.nodeName": node}, client.GracePeriodSeconds(0)))
}

func (s *site) delete(object client.Object) {
	s.must(client.IgnoreNotFound(s.API.Delete(s.t.Context(), object, client.GracePeriodSeconds(0))))
}
