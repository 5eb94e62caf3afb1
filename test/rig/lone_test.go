//go:build rig

package rig

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/packetsocket"
)

const (
	// copies lists the forms in which an interface can have a VIP.
	copies = "ip -o address show dev eth0; ip -6 neigh show proxy"
	// pastExitLifetime is longer than a kernel answers repeated requests after its director's termination.
	pastExitLifetime = 5*time.Minute + 10*time.Second
)

var loneVIPs = []string{webVIP, webVIP6}

// newLoneDirector serves a VIP of each family.
func newLoneDirector(t *testing.T) (pool, *rigtest.Node) {
	t.Helper()
	p := pool{rigtest.New(t)}
	node := p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP, func(spec *spec) {
		spec.Ports = append(spec.Ports, v1alpha1.Port{Name: "udp", Port: 80, Protocol: v1alpha1.ProtocolUDP})
	}), rigtest.Web("web-ipv6", webVIP6))
	node.AwaitCondition(t, v1alpha1.ConditionKernelAnswers, v1alpha1.ReasonAlone)
	return p, node
}

func awaitCopies(t *testing.T, node *rigtest.Node, present bool) {
	t.Helper()
	for _, vip := range loneVIPs {
		awaitOutput(t, 10*time.Second, node.Name, copies, vip, present)
	}
}

// forgetNeighbors makes a host resolve each address again, with a single request.
func forgetNeighbors(t *testing.T, host string) {
	t.Helper()
	rigtest.Must(t, network.Sysctl(host, "net.ipv4.neigh.eth0.mcast_solicit=1", "net.ipv6.neigh.eth0.mcast_solicit=1"))
	rigtest.Sh(t, host, "ip neigh flush dev eth0")
}

func wantFirstRequestsAnswered(t *testing.T) {
	t.Helper()
	for _, vip := range loneVIPs {
		forgetNeighbors(t, network.Client)
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(vip), 1))
	}
}

// announceFrom broadcasts an announcement of an address that the host does not have.
func announceFrom(t *testing.T, host, address string) {
	t.Helper()
	vip := netip.MustParseAddr(address)
	rigtest.Must(t, network.Do(host, func() error {
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		port, err := packetsocket.Network{}.Listen(link.Index, ethernet.FamilyOf(vip))
		if err != nil {
			return err
		}
		defer func() { _ = port.Close() }()
		return port.Send(ethernet.Gratuitous(ethernet.MAC(link.HardwareAddr), vip)[0])
	}))
}

// TestLoneKernel requires answers to first requests without a process, and without a VIP on the node's interface.
func TestLoneKernel(t *testing.T) {
	rigtest.Long(t)
	p, node := newLoneDirector(t)
	awaitCopies(t, node, false)
	node.Director.AwaitMetric(t, 5*time.Second, "lvs_director_kernel_answers", 1)

	t.Log("after a graceful termination and a stray announcement")
	node.Director.Stop(t)
	for _, vip := range loneVIPs {
		announceFrom(t, network.RS1, vip)
	}
	wantFirstRequestsAnswered(t)

	t.Log("without the guard, copies replace the rules")
	node.Director.Start(t)
	p.PatchPool(t, `{"spec":{"guard":"Disabled"}}`)
	awaitCopies(t, node, true)
	heal := node.Cut(t, network.Cable)
	awaitCopies(t, node, false)
	heal()
	awaitCopies(t, node, true)
	node.Director.Kill(t)
	wantFirstRequestsAnswered(t)

	t.Log("with the guard, the rules replace the copies")
	p.PatchPool(t, `{"spec":{"guard":"Enabled"}}`)
	node.Director.Start(t)
	awaitCopies(t, node, false)
	node.AwaitCondition(t, v1alpha1.ConditionKernelAnswers, v1alpha1.ReasonAlone)
	node.Director.Stop(t)
	wantFirstRequestsAnswered(t)

	t.Log("a second director takes over from the stopped one")
	second := p.AddDirector(t)
	p.AwaitHolder(t, second)
	for version, vip := range map[string]string{"4": webVIP, "6": webVIP6} {
		awaitOutput(t, 10*time.Second, node.Name, "nft list set netdev lvs-operator-failstatic-eth0 lone"+version, vip, false)
	}
	awaitOnlyResponder(t, webVIP, second)
}

// TestLoneDirectorWithoutItsNextPod keeps the API server's VIP. The kubelets need it to start that pod.
func TestLoneDirectorWithoutItsNextPod(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	c.Create(t, c.vs.DeepCopy())
	lone, other := c.Directors[0], c.Directors[1]
	lone.Label(t, objects.DirectorLabel, "true")
	lone.Director.Start(t)
	lone.Agent.Start(t)
	other.Agent.Start(t)
	c.awaitStatus(t, v1alpha1.ReasonReady, 2)
	lone.AwaitCondition(t, v1alpha1.ConditionKernelAnswers, v1alpha1.ReasonAlone)
	awaitOutput(t, 0, lone.Name, copies, rigtest.ControlPlaneVIP, false)

	lone.Director.Stop(t)
	time.Sleep(pastExitLifetime)
	announceFrom(t, network.RS1, rigtest.ControlPlaneVIP)
	stop := keepGuestBusy()
	defer stop()
	for _, host := range []string{network.Client, other.Name, lone.Name} {
		forgetNeighbors(t, host)
		awaitAPI(t, host, apiEndpoint)
	}
}
