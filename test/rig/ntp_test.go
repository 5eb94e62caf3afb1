//go:build rig

package rig

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

const ntpVIP, ntpVIP6 = "192.168.11.210", "fd00:11::210"

// TestNTPOnADirector runs ntpd, which binds only the addresses of interfaces that are up.
func TestNTPOnADirector(t *testing.T) {
	rigtest.Long(t)
	r := rigtest.New(t)
	node := r.AddDirector(t)
	wantDeviceUp := func(up bool) {
		t.Helper()
		awaitOutput(t, 0, node.Name, "ip link show up", "dummy-lvs", up)
	}
	startNTP := func() {
		// The guest's hosts share one clock, which ntpd must leave alone.
		config := writeConfig(t, node.Name, "ntp.conf", "disable ntp\ndisable kernel\n")
		rigtest.Start(t, node.Name, rigtest.Debian("ntpd", "--nofork", "--configfile", config)...)
	}
	reboot := func() {
		// The rig's power cut deletes eth0, which hangs while IPVS has a cached route to an IPv6 address of that interface.
		node.Director.Kill(t)
		rigtest.Sh(t, node.Name, "ipvsadm --clear")
		node.PowerOff(t)
		node.PowerOn(t)
		node.Director.AwaitReady(t)
	}
	// withoutLoss watches other VIPs of the device, which must not notice an event.
	withoutLoss := func(event func()) {
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 10})
		stop6 := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP6), Rate: 10})
		event()
		wantNoFailures(t, stop())
		wantNoFailures(t, stop6())
	}
	r.Serve(t, rigtest.Web("web", webVIP), rigtest.Web("web6", webVIP6), rigtest.Web("elsewhere", "192.168.11.211", ntpOn(rigtest.RS1IP)))
	startNTP()
	wantDeviceUp(false)

	t.Log("VirtualServers list the director")
	servers := []*v1alpha1.VirtualServer{rigtest.Web("ntp", ntpVIP, ntpOn(node.IP())), rigtest.Web("ntp6", ntpVIP6, ntpOn("fd00:11::21"))}
	withoutLoss(func() {
		r.Serve(t, servers...)
		awaitNTP(t)
	})

	t.Log("the process restarts from its checkpoint without the API server")
	time.Sleep(checkpointDelay)
	startAPI := r.StopAPI(t)
	node.Director.Crash(t)
	node.Director.AwaitMetric(t, 2*time.Minute, rigtest.ActiveSeries, 1)
	wantDeviceUp(true)
	awaitNTP(t)
	startAPI()

	t.Log("the node reboots")
	reboot()
	startNTP()
	awaitNTP(t)

	t.Log("another program deletes the device")
	rigtest.Sh(t, node.Name, "ip link delete dummy-lvs")
	awaitNTP(t)

	t.Log("the VirtualServers are deleted, and a new process finds a device that is up, as after an upgrade")
	withoutLoss(func() {
		for _, vs := range servers {
			rigtest.Must(t, r.API.Delete(t.Context(), vs))
		}
		awaitOutput(t, 3*programmer.LingerTime, node.Name, "ip address show dummy-lvs", ntpVIP6, false)
		node.Director.Replace(t)
		node.Director.AwaitReady(t)
	})
	wantDeviceUp(true)

	t.Log("the node reboots without them")
	reboot()
	node.AwaitRealServers(t, webVIP, 2)
	wantDeviceUp(false)
}

func ntpOn(server string) func(*v1alpha1.VirtualServerSpec) {
	return func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = []v1alpha1.Port{{Name: "ntp", Port: 123, Protocol: v1alpha1.ProtocolUDP}}
		spec.RealServers, spec.HealthChecks = []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(server)}}, nil
	}
}

// awaitNTP waits until both VIPs answer. It allows for the seconds that ntpd takes to notice an address.
func awaitNTP(t *testing.T) {
	t.Helper()
	for _, vip := range []string{ntpVIP, ntpVIP6} {
		rigtest.Eventually(t, 30*time.Second, func() error { return queryNTP(t.Context(), vip) })
	}
}

// queryNTP uses a connected socket, which accepts a reply only from the VIP.
func queryNTP(ctx context.Context, vip string) error {
	const version4Client, packetSize = 4<<3 | 3, 48
	conn, err := network.Dial(network.Client)(ctx, "udp", net.JoinHostPort(vip, "123"))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	packet := make([]byte, packetSize)
	packet[0] = version4Client
	if _, err := conn.Write(packet); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	_, err = conn.Read(packet)
	return err
}
