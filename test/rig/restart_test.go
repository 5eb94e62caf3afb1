//go:build rig

package rig

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestLoneDirector checks that the kernel keeps forwarding while the only director's process is down.
func TestLoneDirector(t *testing.T) {
	const vip = "192.168.11.212"
	r := rigtest.New(t)
	node := r.AddDirector(t)
	director := node.Director
	r.Serve(t, rigtest.Web("web", vip, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
	}))

	t.Run("the process is killed", func(t *testing.T) {
		wantUninterrupted(t, vip, func() {
			director.Crash(t)
			director.AwaitReady(t)
			time.Sleep(5 * time.Second)
		})
	})
	t.Run("the process restarts from its checkpoint without the API server", func(t *testing.T) {
		wantUninterrupted(t, vip, func() {
			startAPI := r.StopAPI(t)
			director.Crash(t)
			director.AwaitMetric(t, 2*time.Minute, rigtest.ActiveSeries, 1)
			director.Kill(t)
			time.Sleep(90 * time.Second) // Longer than any neighbor entry of the clients lasts.
			startAPI()
			director.Start(t)
			director.AwaitReady(t)
		})
	})
	t.Run("the pod is absent for 90 s and a VirtualServer is deleted meanwhile", func(t *testing.T) {
		rigtest.Long(t)
		const deletedVIP, kernelState = "192.168.11.215", "ipvsadm -Ln; ip -o address"
		deleted := rigtest.Web("deleted", deletedVIP)
		r.Serve(t, deleted)
		wantUninterrupted(t, vip, func() {
			director.Stop(t)
			rigtest.Must(t, r.API.Delete(t.Context(), deleted))
			time.Sleep(90 * time.Second)
			awaitOutput(t, 0, node.Name, "ipvsadm -Ln", deletedVIP, true)
			director.Start(t)
			director.AwaitReady(t)
			awaitOutput(t, 3*time.Minute, node.Name, kernelState, deletedVIP, false)
		})
	})
}

// wantUninterrupted runs an event under TCP and UDP traffic from both sides of the router. Clients
// do not retransmit datagrams, so a single lost one fails the test.
func wantUninterrupted(t *testing.T, vip string, event func()) {
	t.Helper()
	var stops []func() load.Summary
	for _, host := range []string{network.Client, network.Far} {
		for _, protocol := range []string{"tcp", "udp"} {
			stops = append(stops, rigtest.Traffic(t, host, load.Options{Address: rigtest.HTTP(vip), Network: protocol, Rate: 15, Timeout: rigtest.SlowResponse}))
		}
	}
	time.Sleep(3 * time.Second)
	event()
	for _, stop := range stops {
		sum := stop()
		wantNoFailures(t, sum)
		if len(sum.PerServer) != 2 {
			t.Errorf("answers came from %v, want both servers", sum.PerServer)
		}
	}
}
