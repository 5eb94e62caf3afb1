//go:build kernel

package programmer

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// maxPorts is the API's limit for one VirtualServer.
const maxPorts = 1024

// manyPorts returns a plan with marked services on all ports up to maxPorts, and the last hop
// that forwards them to one pod.
func manyPorts(refused []netstate.ClientRange, pod netip.Addr) (plan.Desired, netstate.LastHop) {
	d := plantest.Plan(vip1)
	clear(d.State.Services)
	hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
	for port := uint16(1); port <= maxPorts; port++ {
		service := netstate.ServiceKey{Key: vip1, Protocol: netstate.TCP, Port: port, Marked: true}
		d.State.Services[service] = netstate.Service{Scheduler: "wrr", PersistencePrefix: 32}
		d.State.Destinations[netstate.DestinationKey{Service: service, Addr: rs1, Port: port}] = netstate.Destination{Method: netstate.DR, Weight: 1}
		entry := netstate.GuardKey{VIP: vip1.Addr, Protocol: netstate.TCP, Port: port}
		marks := entry
		marks.Marked = true
		d.State.Guard[entry], d.State.Guard[marks] = netstate.Present{}, netstate.Present{}
		for _, entry.Refused = range refused {
			d.State.Guard[entry] = netstate.Present{}
		}
		hop.Delivered[service.Unmarked()] = netstate.Present{}
		hop.Services[service.Unmarked()] = netstate.Backends{Pods: []netstate.Backend{{Addr: pod, Port: 8080, Weight: 1}}, Refused: refused}
	}
	return d, hop
}

func TestVIPWithTheMaximumNumberOfPorts(t *testing.T) {
	const outsider = "192.168.11.11"
	network := netlab.NewNetwork(t)
	client, director, node := network.Host(clientAddr+"/24", outsider+"/24"), network.Host(directorAddr+"/24"), network.Host(serverAddr+"/24")
	client.Neighbor("eth0", vip1.Addr.String(), director.MAC("eth0"))
	// The pod uses the host network.
	node.ServeTCP(":8080", "pod")
	hop := &lasthop.LastHop{NetNS: node.FD(), Timeout: kernelTimeout}
	w, kernel := startWorker(t, director, plantest.Plan(vip1))
	if err := kernel.Guard.SetDirectors(t.Context(), []net.HardwareAddr{}); err != nil {
		t.Fatal(err)
	}
	w.SetDirectorsKnown(true)

	// The second step swaps the two clients, which replaces every range.
	for _, step := range []struct {
		admitted, refused string
		ranges            []netstate.ClientRange
	}{
		{clientAddr, outsider, []netstate.ClientRange{"0.0.0.0-192.168.11.1", "192.168.11.3-192.168.11.9", "192.168.11.11-255.255.255.255"}},
		{outsider, clientAddr, []netstate.ClientRange{"0.0.0.0-192.168.11.0", "192.168.11.3-192.168.11.10", "192.168.11.12-255.255.255.255"}},
	} {
		planned, forwarded := manyPorts(step.ranges, rs1)
		began := time.Now()
		if err := hop.Set(t.Context(), forwarded); err != nil {
			t.Fatal(err)
		}
		t.Logf("the node takes %s", time.Since(began))
		began = time.Now()
		w.Program(planned)
		outcome, _ := w.Store.Outcome(vip1)
		for ; !outcome.Programmed && outcome.Err == nil; outcome, _ = w.Store.Outcome(vip1) {
			if time.Since(began) > 2*kernelTimeout {
				t.Fatal("the director does not finish")
			}
			time.Sleep(50 * time.Millisecond)
		}
		if outcome.Err != nil {
			t.Fatal(outcome.Err)
		}
		t.Logf("the director takes %s", time.Since(began))
		for _, port := range []int{1, 80, 501, maxPorts} {
			address := fmt.Sprintf("%s:%d", vip1.Addr, port)
			_, err := client.Request("tcp", step.admitted, address)
			if err := errors.Join(err, client.RefusedTo("tcp", step.refused, address)); err != nil {
				t.Errorf("port %d: %v", port, err)
			}
		}
	}

	// The dumps of an audit are complete.
	if _, err := kernel.Keys(t.Context()); err != nil {
		t.Fatal(err)
	}
	seen, err := kernel.Observe(t.Context(), vip1)
	if err != nil || len(seen.Services) != maxPorts || len(seen.Guard) != 1+5*maxPorts {
		t.Errorf("an audit finds %d services and %d entries of the guard: %v", len(seen.Services), len(seen.Guard), err)
	}
}
