//go:build rig

package rig

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var maxEntries = flag.Int("entries", 100_000, "the largest table of TestManyConnections, which measures each power of ten from 100,000")

// firstPacket returns a SYN, a datagram or an INIT from a numbered client of 198.18.0.0/16 or 2001:db8::/32.
func firstPacket(protocol byte, client int, to netip.AddrPort) []byte {
	const length = 20
	transport := map[byte][length]byte{
		unix.IPPROTO_TCP:  {12: 0x50, 13: 0x02},
		unix.IPPROTO_UDP:  {5: length},
		unix.IPPROTO_SCTP: {12: 1, 15: 8},
	}[protocol]
	binary.BigEndian.PutUint16(transport[0:], uint16(1024+client>>16))
	binary.BigEndian.PutUint16(transport[2:], to.Port())
	header := []byte{0: 0x45, 8: 64, 9: protocol, 12: 198, 13: 18}
	if to.Addr().Is6() {
		header = []byte{0: 0x60, 5: length, 6: protocol, 7: 64, 8: 0x20, 9: 0x01, 10: 0x0d, 11: 0xb8, 21: 0}
	}
	header = binary.BigEndian.AppendUint16(header, uint16(client))
	return slices.Concat(header, to.Addr().AsSlice(), transport[:])
}

// flood sends the firstPacket of count clients.
func flood(t *testing.T, protocol byte, to netip.AddrPort, count int) {
	t.Helper()
	sendPackets(t, network.Client, to, count, func(client int) []byte { return firstPacket(protocol, client, to) })
}

func sendPackets(t *testing.T, host string, to netip.AddrPort, count int, packet func(client int) []byte) {
	t.Helper()
	family, destination := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.Addr().As16()})
	if to.Addr().Is4() {
		family, destination = unix.AF_INET, &unix.SockaddrInet4{Addr: to.Addr().As4()}
	}
	rigtest.Must(t, network.Do(host, func() error {
		fd, err := unix.Socket(family, unix.SOCK_RAW, unix.IPPROTO_RAW)
		for client := 0; client < count && err == nil; client++ {
			err = unix.Sendto(fd, packet(client), 0, destination)
		}
		return errors.Join(err, unix.Close(fd))
	}))
}

func sumOf(metrics rigtest.Metrics, name string) (sum int) {
	for series, value := range metrics {
		if strings.HasPrefix(series, name) {
			sum += int(value)
		}
	}
	return sum
}

func TestConnectionLimit(t *testing.T) {
	const rate, attempts = 50, 5000
	p := pool{rigtest.New(t)}
	node := p.AddDirector(t)
	limited := rigtest.Web("limited", webVIP, withUDP)
	limited.Spec.ConnectionLimit = &v1alpha1.ConnectionLimit{PerSecond: rate}
	p.Serve(t, limited, rigtest.Web("other", mhVIP, func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = "mh" }))
	time.Sleep(2 * time.Second) // The director follows the schedulers.
	address := netip.MustParseAddrPort(rigtest.HTTP(webVIP))
	open := p.Hold(t, address.String(), 10)
	flow := listenUDP(t, network.Client, netip.MustParseAddrPort("192.168.11.10:0"))
	echo := func() {
		_, err := flow.WriteToUDPAddrPort([]byte("hello"), address)
		rigtest.Must(t, err)
		receiveDatagram(t, flow)
	}
	echo()
	began := time.Now()
	for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
		flood(t, protocol, address, attempts)
		for range 10 {
			echo()
		}
		if ended := open.Probe(rigtest.SlowResponse); len(ended) > 0 {
			t.Errorf("open connections ended: %v", ended)
		}
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(mhVIP), 10))
	}
	sendPackets(t, network.Client, address, attempts, func(client int) []byte {
		const flagsOffset, ack = 33, 0x10
		packet := firstPacket(unix.IPPROTO_TCP, attempts+client, address)
		packet[flagsOffset] = ack
		return packet
	})
	admitted := int(rate * (1 + time.Since(began).Seconds()))
	const droppedTotal, ownEntries = "lvs_virtualserver_dropped_connections_total", 31
	metrics := node.Director.Metrics(t)
	dropped, entries := sumOf(metrics, droppedTotal), sumOf(metrics, "lvs_director_ipvs_entries")
	if entries > admitted+ownEntries || dropped+entries != 2*attempts+ownEntries {
		t.Errorf("%d attempts left %d entries and %d drops; the limit admits %d", 2*attempts, entries, dropped, admitted)
	}

	t.Log("flushing the rules, changing the limit, and removing it")
	rigtest.Sh(t, node.Name, "nft flush table inet lvs-operator")
	awaitOutput(t, 30*time.Second, node.Name, "nft -t list ruleset", "over 50/second", true)
	p.Patch(t, limited, `{"spec":{"connectionLimit":{"perSecond":70}}}`)
	awaitOutput(t, 10*time.Second, node.Name, "nft -t list ruleset", "over 70/second", true)
	p.Patch(t, limited, `{"spec":{"connectionLimit":null}}`)
	awaitOutput(t, 10*time.Second, node.Name, "nft -t list ruleset", "limit-", false)
	wantNoFailures(t, rigtest.Requests(t, address.String(), 10))
}

func TestConnectionLimitOfDelegatedService(t *testing.T) {
	const rate, attempts = 10, 200
	p := pool{rigtest.NewEmpty(t)}
	node := p.AddDirector(t)
	node.AddPod(t, "sender", nil)
	p.Create(t, rigtest.Web("delegated", webVIP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = nil
		spec.HealthChecks = nil
		spec.ServiceName = "web"
		spec.ForwardingMethod = v1alpha1.ForwardingMethodClusterProxy
		spec.ConnectionLimit = &v1alpha1.ConnectionLimit{PerSecond: rate}
	}))
	p.AwaitReady(t, "delegated")
	to := netip.MustParseAddrPort(rigtest.HTTP(webVIP))
	sendPackets(t, "sender", to, attempts, func(client int) []byte { return firstPacket(unix.IPPROTO_TCP, client, to) })
	if dropped := sumOf(node.Director.Metrics(t), "lvs_virtualserver_dropped_connections_total"); dropped < attempts/2 {
		t.Errorf("%d of %d attempts from another interface than the uplink were dropped", dropped, attempts)
	}
}

func TestConnectionLimitOfOtherProtocols(t *testing.T) {
	rigtest.Long(t)
	const rate, attempts = 50, 1000
	p := pool{rigtest.New(t)}
	node := p.AddDirector(t)
	limit := func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "sctp", Port: 80, Protocol: v1alpha1.ProtocolSCTP})
		spec.ConnectionLimit = &v1alpha1.ConnectionLimit{PerSecond: rate}
	}
	p.Serve(t, rigtest.Web("sctp", webVIP, limit), rigtest.Web("ipv6", webVIP6, withUDP, limit, func(spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = []v1alpha1.RealServer{{Address: "fd00:11::135"}}
	}))
	entries := func() int { return sumOf(node.Director.Metrics(t), "lvs_director_ipvs_entries") }
	for vip, protocols := range map[string][]byte{
		webVIP:  {unix.IPPROTO_SCTP},
		webVIP6: {unix.IPPROTO_TCP, unix.IPPROTO_UDP, unix.IPPROTO_SCTP},
	} {
		address := netip.MustParseAddrPort(rigtest.HTTP(vip))
		for _, protocol := range protocols {
			time.Sleep(6 * time.Second) // The burst is available again, and the short-lived entries of SCTP have expired.
			before := entries()
			took := timed(func() { flood(t, protocol, address, attempts) })
			time.Sleep(time.Second)
			if added, allowed := entries()-before, int(rate*(1+took.Seconds()))+1; added < rate || added > allowed {
				t.Errorf("protocol %d to %s: %d new entries, want %d to %d", protocol, vip, added, rate, allowed)
			}
		}
	}
}

func timed(work func()) time.Duration {
	began := time.Now()
	work()
	return time.Since(began).Round(time.Millisecond)
}

// TestManyConnections logs the figures of make bench-connections. Its entries are UDP flows to a worker's pods.
func TestManyConnections(t *testing.T) {
	rigtest.Long(t)
	rigtest.Sh(t, "", "modprobe ip_vs conn_tab_bits=20") // This has an effect only in a guest's first test.
	p := pool{rigtest.New(t)}
	p.PatchPool(t, `{"spec":{"ipvs":{"udpTimeout":"1h"}}}`)
	p.AddDirector(t)
	p.AddDirector(t)
	worker := p.AddNode(t, network.Worker(1), nil)
	worker.Agent.Start(t)
	rigtest.Must(t, network.Sysctl("", "net.netfilter.nf_conntrack_max=2097152", "net.netfilter.nf_conntrack_buckets=524288"))
	rigtest.Must(t, network.Sysctl(worker.Name, "net.netfilter.nf_conntrack_udp_timeout=3600"))
	labels := map[string]string{"app": "many"}
	sink := worker.AddPod(t, "sink", labels)
	listenUDP(t, sink.Name, netip.MustParseAddrPort("0.0.0.0:7000"))
	p.Create(t, rigtest.Web("many", mhVIP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = []v1alpha1.Port{{Port: echoPort, Protocol: v1alpha1.ProtocolUDP}}
		spec.RealServers = nil
		spec.HealthChecks = nil
		spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: labels}
	}))
	p.Serve(t, rigtest.Web("web", webVIP, withUDP))
	p.AwaitReady(t, "many")
	empty := kernelMiB(t)
	for size := 100_000; size <= *maxEntries; size *= 10 {
		p.awaitSynced(t)
		active := p.settle(t)
		to := netip.AddrPortFrom(netip.MustParseAddr(mhVIP), echoPort)
		flood(t, unix.IPPROTO_UDP, to, 1) // The client resolves the VIP.
		time.Sleep(time.Second)
		t.Logf("%d entries: sent in %s", size, timed(func() { flood(t, unix.IPPROTO_UDP, to, size) }))
		time.Sleep(3 * time.Second)
		t.Logf("two directors and the worker use %d MiB", kernelMiB(t)-empty)
		t.Log(rigtest.Sh(t, "", "cd /sys/kernel/slab; grep . ip_vs_conn/slab_size nf_conntrack/slab_size"))
		for _, node := range p.Directors {
			var metrics rigtest.Metrics
			took := timed(func() { metrics = node.Director.Metrics(t) })
			entries := sumOf(metrics, "lvs_director_ipvs_entries")
			t.Logf("%s has %d entries in %d buckets; scraped in %s", node, entries, sumOf(metrics, "lvs_director_ipvs_buckets"), took)
			if entries < size*99/100 {
				t.Errorf("want at least 99%% of %d", size)
			}
		}
		t.Logf("the agent was scraped in %s", timed(func() { worker.Agent.Metrics(t) }))
		t.Run("takeover", func(t *testing.T) { wantLossWithin(t, rigtest.HTTP(webVIP), takeoverBound, active.Name, network.All) })
		p.removeTwoPods(t, worker, labels, size)
	}
}

// removeTwoPods removes the second pod while the agent searches conntrack for the flows of the first.
func (p pool) removeTwoPods(t *testing.T, worker *rigtest.Node, labels map[string]string, size int) {
	t.Helper()
	const rules = "nft list chain inet lvs-operator-pods udp-" + mhVIP + "-7000"
	pods := []*corev1.Pod{worker.AddPod(t, fmt.Sprint("a", size), labels), worker.AddPod(t, fmt.Sprint("b", size), labels)}
	awaitOutput(t, time.Minute, worker.Name, rules, pods[1].Status.PodIP+" ", true)
	for _, pod := range pods {
		t.Logf("pod %s left the rules in %s", pod.Name, timed(func() {
			rigtest.Must(t, p.API.SetPodReady(t.Context(), pod, corev1.ConditionFalse))
			awaitOutput(t, time.Minute, worker.Name, rules, pod.Status.PodIP+" ", false)
		}))
	}
}
