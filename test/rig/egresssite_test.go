//go:build rig

package rig

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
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

// pluginRules stand for a network plugin: masquerading, a policy against port 9 and against incoming connections to
// other ports than 80, and Calico's exemption of a tunnel's port from connection tracking.
const pluginRules = `table inet plugin {
	chain nat-out { type nat hook postrouting priority 100; ip saddr 10.244.0.0/16 masquerade; ip6 saddr fd00::/64 masquerade; }
	chain tunnel-port { type filter hook prerouting priority raw; udp sport 4789 notrack; }
	chain policies { type filter hook forward priority 0
		ct state established,related accept
		th dport 9 drop
		oifname "veth*" th dport != 80 drop
	}
}`

var (
	mailLabels = map[string]string{"app": "mail"}
	// farIPs are those of the server behind the router. Like egressSite.vips, they have IPv4 first.
	farIPs = []string{"192.168.12.10", "fd00:12::10"}
)

// egressSite is a pool whose nodes each have a pod of the VirtualServer "mail".
type egressSite struct {
	pool
	vips   []string
	worker *rigtest.Node
	pods   map[*rigtest.Node]*corev1.Pod
}

func newEgressSite(t *testing.T, directors int) egressSite {
	t.Helper()
	p := pool{rigtest.New(t, objects.AllowEgress)}
	for range directors {
		p.AddDirector(t)
	}
	return p.addEgress(t, p.AddNode(t, network.Worker(1), nil), webVIP, webVIP6)
}

// addEgress adds pods that are not ready, and waits until they can connect.
func (p pool) addEgress(t *testing.T, worker *rigtest.Node, vips ...string) egressSite {
	t.Helper()
	s := egressSite{pool: p, vips: vips, worker: worker, pods: map[*rigtest.Node]*corev1.Pod{}}
	rigtest.Respond(t, network.Far, ":80")
	for _, node := range append(slices.Clone(p.Directors), worker) {
		_, err := network.Run(t.Context(), node.Name, pluginRules, "nft", "-f", "-")
		rigtest.Must(t, err)
		node.Agent.Start(t)
		s.pods[node] = node.AddDualStackPod(t, "pod-"+node.Name, mailLabels)
		rigtest.Must(t, p.API.SetPodReady(t.Context(), s.pods[node], corev1.ConditionFalse))
	}
	p.Create(t, rigtest.Web("mail", vips[0], func(spec *spec) {
		spec.Addresses = append(spec.Addresses, v1alpha1.IPAddress(vips[1]))
		spec.RealServers, spec.HealthChecks = nil, nil
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: mailLabels}
		spec.Egress = &v1alpha1.Egress{Except: []v1alpha1.AddressRange{rigtest.RS2IP, rigtest.RS2IPv6}}
	}))
	p.AwaitCandidates(t)
	s.awaitEgress(t, v1alpha1.ReasonReady)
	return s
}

// awaitEgress waits until EgressReady has a reason for the current spec, and returns its message.
func (s egressSite) awaitEgress(t *testing.T, reason string) (message string) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		c := s.AwaitCondition(t, "mail", v1alpha1.ConditionEgressReady, reason)
		if message = c.Message; c.ObservedGeneration != s.VirtualServer(t, "mail").Generation {
			return fmt.Errorf("the condition is outdated: %+v", c)
		}
		return nil
	})
	return message
}

func (s egressSite) patchSpec(t *testing.T, patch string) {
	t.Helper()
	s.Patch(t, s.VirtualServer(t, "mail"), `{"spec":`+patch+`}`)
}

func (s egressSite) portsOf(t *testing.T, node *rigtest.Node) v1alpha1.EgressPorts {
	t.Helper()
	ranges := s.VirtualServer(t, "mail").Status.Egress.Ranges
	return ranges[slices.IndexFunc(ranges, func(r v1alpha1.EgressRange) bool { return r.Node == node.Name })].Ports
}

func (s egressSite) wantVIPs(t *testing.T) {
	t.Helper()
	for _, pod := range s.pods {
		for i, vip := range s.vips {
			wantSource(t, pod.Name, rigtest.HTTP(farIPs[i]), vip)
		}
	}
}

// survives runs an event, which must end no connection of the pods.
func (s egressSite) survives(t *testing.T, event func()) {
	t.Helper()
	held := map[string]*load.Held{}
	for _, pod := range s.pods {
		for _, far := range farIPs {
			held[pod.Name+" to "+far] = s.HoldFrom(t, pod.Name, rigtest.HTTP(far), 5)
		}
	}
	event()
	for name, connections := range held {
		if lost := connections.Probe(rigtest.SlowResponse); len(lost) > 0 {
			t.Errorf("%s lost %d of 5 connections: %v", name, len(lost), lost)
		}
	}
	s.wantVIPs(t)
}

func (s egressSite) survivesPowerCut(t *testing.T) {
	active, _ := s.roles(t)
	delete(s.pods, active)
	s.survives(t, func() { active.PowerOff(t) })
	if message := s.awaitEgress(t, v1alpha1.ReasonRepliesNotReturned); !strings.Contains(message, active.Name) {
		t.Errorf("the message %q does not name %s", message, active)
	}
}

// udpSocket listens on a host until the test ends.
func udpSocket(t *testing.T, host, address string) (socket net.PacketConn) {
	t.Helper()
	rigtest.Must(t, network.Do(host, func() (err error) {
		socket, err = new(net.ListenConfig).ListenPacket(t.Context(), "udp", address)
		return err
	}))
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// roundTrip sends a datagram to a server and back, and returns the source that the server saw.
func roundTrip(from, server net.PacketConn, size int) (netip.AddrPort, error) {
	seen, err := transmit(from, server.LocalAddr(), server, size)
	if err != nil {
		return netip.AddrPort{}, err
	}
	_, err = transmit(server, seen, from, size)
	return netip.MustParseAddrPort(seen.String()), err
}

func transmit(from net.PacketConn, to net.Addr, receiver net.PacketConn, size int) (source net.Addr, _ error) {
	data := make([]byte, size)
	if _, err := from.WriteTo(data, to); err != nil {
		return nil, err
	}
	_ = receiver.SetReadDeadline(time.Now().Add(2 * time.Second))
	_, source, err := receiver.ReadFrom(data)
	return source, err
}

// awaitUDPSource waits until a flow has a source that starts with want.
func awaitUDPSource(t *testing.T, from, server net.PacketConn, want string) {
	t.Helper()
	rigtest.Eventually(t, 30*time.Second, func() error {
		seen, err := roundTrip(from, server, 1)
		if err == nil && !strings.HasPrefix(seen.String(), want) {
			err = fmt.Errorf("the server sees %s, want %s", seen, want)
		}
		return err
	})
}
