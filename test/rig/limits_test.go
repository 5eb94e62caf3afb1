//go:build rig

package rig

import (
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func TestLimitOfMarkedServiceKeepsSloppyMode(t *testing.T) {
	rigtest.Long(t)
	const attempts = 1000
	p := pool{rigtest.New(t)}
	node := p.AddNode(t, network.Director(1), map[string]string{objects.DirectorLabel: "true"})
	p.Directors = append(p.Directors, node)
	ipOn(t, node.Name, "link add kube-ipvs0 type dummy") // Beside kube-proxy in ipvs mode, all services are marked.
	node.Director.Start(t)
	limited := rigtest.Web("limited", webVIP)
	limited.Spec.ConnectionLimit = &v1alpha1.ConnectionLimit{PerSecond: 50}
	p.Serve(t, limited)
	address := netip.MustParseAddrPort(rigtest.HTTP(webVIP))
	open := p.Hold(t, address.String(), 10)
	p.Serve(t, rigtest.Web("other", mhVIP, func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = "mh" }))
	awaitOutput(t, 10*time.Second, node.Name, "cat /proc/sys/net/ipv4/vs/sloppy_tcp", "1", true)

	sendACKs := func(to netip.AddrPort) {
		sendPackets(t, network.Client, to, attempts, func(client int) []byte {
			const flagsOffset, ack = 33, 0x10
			packet := firstPacket(unix.IPPROTO_TCP, client, to)
			packet[flagsOffset] = ack
			return packet
		})
	}
	sendACKs(address)
	wantNoFailures(t, rigtest.Requests(t, address.String(), 10))
	awaitOutput(t, time.Second, node.Name, "ipvsadm -Lnc", "198.18.", false)
	sendACKs(netip.MustParseAddrPort(rigtest.HTTP(mhVIP)))
	awaitOutput(t, 10*time.Second, node.Name, "ipvsadm -Lnc", "198.18.", true)
	if ended := open.Probe(rigtest.SlowResponse); len(ended) > 0 {
		t.Errorf("open connections ended: %v", ended)
	}
}
