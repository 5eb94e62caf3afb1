//go:build rig

package rig

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// wantWatchesKept runs an event, and checks that exactly the watches on the surviving servers stay open.
func (c *controlPlane) wantWatchesKept(t *testing.T, lost *rigtest.APIServer, event func()) {
	t.Helper()
	c.awaitStatus(t, v1alpha1.ReasonReady, 2)
	failing, survived := c.observe(t, apiEndpoint, event)
	if failing > min(guaranteed(serverBound), 6*time.Second) {
		t.Errorf("connections failed for %s", failing)
	}
	for _, server := range c.servers {
		served := 0
		for client, alive := range survived {
			if !server.Accepted(client) {
				continue
			}
			served++
			if alive != (server != lost) {
				t.Errorf("the watch of %s on %s: survived = %t", client, server.Node, alive)
			}
		}
		if served == 0 {
			t.Errorf("%s has no watch with the client's address", server.Node)
		}
	}
}

func (c *controlPlane) activeServer(t *testing.T) *rigtest.APIServer {
	t.Helper()
	active, _ := c.roles(t)
	return c.servers[slices.Index(c.Directors, active)]
}

func TestControlPlaneFailures(t *testing.T) {
	c := newControlPlane(t)
	c.install(t)
	c.AwaitCandidates(t)
	c.awaitSynced(t)
	t.Run("the active director's API server stops", func(t *testing.T) {
		server := c.activeServer(t)
		c.wantWatchesKept(t, server, func() { server.Kill(t) })
		c.awaitStatus(t, v1alpha1.ReasonReady, 1)
		awaitAPI(t, server.Node.Name, apiEndpoint)
		awaitOutput(t, 0, "", "cat "+network.Log(server.Node.Name+"-director"), "endpoint=192.168.11.2", true)
		server.Start(t)
	})
	t.Run("etcd is lost", func(t *testing.T) {
		rigtest.Long(t)
		c.wantWatchesKept(t, nil, func() { c.interruptEtcd(t) })
	})
	t.Run("the active director loses power", func(t *testing.T) {
		server := c.activeServer(t)
		c.wantWatchesKept(t, server, func() {
			server.Node.PowerOff(t)
			server.Kill(t)
		})
	})
}

func (c *controlPlane) interruptEtcd(t *testing.T) {
	t.Helper()
	start := c.StopEtcd(t)
	time.Sleep(15 * time.Second)
	start()
	for _, node := range c.Directors {
		awaitAPI(t, node.Name, "127.0.0.1:6443")
	}
}

// TestControlPlaneWithKeepalived measures the peer in the events of TestControlPlaneFailures.
func TestControlPlaneWithKeepalived(t *testing.T) {
	rigtest.Long(t)
	const endpoint = rigtest.ControlPlaneVIP + ":8443"
	c := newControlPlane(t)
	for _, node := range c.Directors {
		startHAProxy(t, node.Name, `listen api
			bind :8443
			balance roundrobin
			option redispatch 1
			default-server check inter 1s fastinter 200ms fall 2 rise 1
			server first 192.168.11.21:6443
			server second 192.168.11.22:6443`)
	}
	c.startKeepalived(t)
	master := c.servers[0]
	measure := func(name string, event func()) {
		t.Log(name)
		awaitAPI(t, master.Node.Name, "127.0.0.1:6443")
		awaitAPI(t, network.Client, endpoint)
		c.observe(t, endpoint, event)
		awaitAPI(t, network.Client, endpoint)
	}
	measure("an API server stops", func() { master.Kill(t) })
	master.Start(t)
	measure("etcd is lost", func() { c.interruptEtcd(t) })
	measure("the master loses power", func() {
		master.Node.PowerOff(t)
		master.Kill(t)
	})
}

// TestControlPlaneColdStart starts a node's pods only once its kubelet would reach an API server.
func TestControlPlaneColdStart(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	c.Create(t, c.vs.DeepCopy())
	worker := c.addNode(t, network.Worker(1))
	first := c.servers[0].Node
	first.Manager.Start(t)
	for _, server := range c.servers {
		server.Node.Agent.Start(t)
	}
	for _, node := range c.Directors {
		if node == worker {
			awaitAPI(t, worker.Name, apiEndpoint)
			worker.Agent.Start(t)
		}
		c.awaitChosen(t, node)
		t.Logf("the manager has chosen %s", node)
		node.Director.Start(t)
	}
	// The worst case: the Lease belongs to a node that cannot start without the VIP, and so does the manager.
	first.Manager.Stop(t)
	c.AwaitHolder(t, worker)
	for _, node := range c.Directors {
		node.PowerOff(t)
	}
	for _, server := range c.servers {
		server.Kill(t)
	}
	c.StopEtcd(t)()

	began := time.Now()
	for _, node := range c.Directors {
		node.Boot(t)
	}
	for _, server := range c.servers {
		server.Start(t)
	}
	for _, node := range c.Directors {
		endpoint := "127.0.0.1:6443"
		if node == worker {
			endpoint = apiEndpoint
		}
		awaitAPI(t, node.Name, endpoint)
		t.Logf("%s reaches %s after %s", node, endpoint, time.Since(began).Round(time.Second))
		node.Director.Start(t)
		node.Agent.Start(t)
	}
	c.AwaitCandidates(t)
	c.awaitStatus(t, v1alpha1.ReasonReady, 2)
	for _, node := range c.Directors {
		awaitAPI(t, node.Name, apiEndpoint)
	}

	t.Log("failover without etcd")
	holder := c.Holder(t, 0)
	c.StopEtcd(t)
	time.Sleep(10 * time.Second)
	stop := connectOften(t, apiEndpoint)
	time.Sleep(time.Second) // The client must know the holder's MAC address.
	holder.PowerOff(t)
	time.Sleep(electionBound + 3*time.Second)
	if failing := stop(); failing == 0 || failing > electionBound {
		t.Errorf("connections failed for %s", failing)
	}
}

func (p pool) awaitChosen(t *testing.T, node *rigtest.Node) {
	t.Helper()
	rigtest.Eventually(t, 3*time.Minute, func() error {
		var object corev1.Node
		if err := p.API.Get(t.Context(), types.NamespacedName{Name: node.Name}, &object); object.Labels[objects.DirectorLabel] == "" {
			return errors.Join(err, fmt.Errorf("the manager has not chosen %s", node))
		}
		return nil
	})
}

// takeOver waits until the operator has noticed the address's owner, and lets that release it.
func (c *controlPlane) takeOver(t *testing.T, release func()) {
	t.Helper()
	c.awaitStatus(t, v1alpha1.ReasonAddressReserved, 0)
	c.awaitHandoverReady(t, v1alpha1.ReasonReady)
	awaitAPI(t, network.Client, apiEndpoint)
	stop := connectOften(t, apiEndpoint)
	release()
	c.awaitStatus(t, v1alpha1.ReasonReady, 2)
	awaitAPI(t, network.Client, apiEndpoint)
	failing := stop()
	t.Logf("connections failed for %s", failing)
	if failing > 10*time.Second {
		t.Error("want a handover within 10 s")
	}
}

// deleteVIP deletes the VirtualServer, and returns a function that creates it through a node's address.
func (c *controlPlane) deleteVIP(t *testing.T) (create func()) {
	t.Helper()
	rigtest.Must(t, c.API.Delete(t.Context(), c.vs.DeepCopy()))
	for _, node := range c.Directors {
		awaitOutput(t, 3*time.Minute, node.Name, "ip -br address", rigtest.ControlPlaneVIP, false)
	}
	return func() {
		core, _ := apiClient(t, network.Client, c.Directors[1].IP()+":6443")
		body, err := json.Marshal(c.vs)
		rigtest.Must(t, err)
		path := "/apis/lvs-operator.io/v1alpha1/namespaces/" + c.vs.Namespace + "/virtualservers"
		rigtest.Must(t, core.RESTClient().Post().AbsPath(path).Body(body).Do(t.Context()).Error())
	}
}

// roll replaces the programs of one node after the other, and checks that the VIP's clients do not notice.
func (c *controlPlane) roll(t *testing.T, director, agent string) {
	t.Helper()
	c.awaitSynced(t)
	failing, survived := c.observe(t, apiEndpoint, func() {
		for _, node := range c.Directors {
			node.Director.Program = director
			node.Agent.Program = agent
			for _, daemon := range []*rigtest.Daemon{node.Agent, node.Director} {
				daemon.Replace(t)
				daemon.AwaitReady(t)
			}
			c.AwaitCandidates(t)
			c.awaitSynced(t)
		}
	})
	if failing > 0 || slices.Contains(slices.Collect(maps.Values(survived)), false) {
		t.Errorf("connections failed for %s, and these watches survived: %v", failing, survived)
	}
}

func TestControlPlaneHandovers(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	first := c.Directors[0].Name

	t.Log("from the temporary address of a new cluster")
	rigtest.Sh(t, first, "ip address add "+temporaryVIP)
	c.install(t)
	c.takeOver(t, func() { rigtest.Sh(t, first, "ip address del "+temporaryVIP) })

	t.Log("back to keepalived, and from keepalived")
	create := c.deleteVIP(t)
	keepalived := c.startKeepalived(t)
	awaitAPI(t, network.Client, apiEndpoint)
	create()
	c.takeOver(t, func() {
		rigtest.Terminate(t, keepalived[1], syscall.SIGTERM)
		rigtest.Terminate(t, keepalived[0], syscall.SIGTERM)
	})

	t.Run("rollback and upgrade", func(t *testing.T) {
		director, agent := c.Directors[0].Director.Program, c.Directors[0].Agent.Program
		c.roll(t, rigtest.Previous(t, "director"), rigtest.Previous(t, "realserver"))
		c.roll(t, director, agent)
	})
}

// After a cold start kube-proxy follows the VIP, and in ipvs mode it deletes all services without a firewall mark.
func TestServicesAreMarkedBeforeKubeProxyStarts(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t)}
	node := p.AddNode(t, network.Director(1), map[string]string{objects.DirectorLabel: "true"})
	p.Directors = append(p.Directors, node)
	ipOn(t, node.Name, "link add kube-ipvs0 type dummy")
	node.Director.Flags = []string{"--control-plane=" + apiEndpoint}
	node.Director.Start(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	node.PowerOff(t)
	node.PowerOn(t)
	node.Director.AwaitReady(t)
	time.Sleep(15 * time.Second)
	awaitOutput(t, 0, node.Name, "ipvsadm -Sn", "-A -f", true)
	awaitOutput(t, 0, node.Name, "ipvsadm -Sn", "-A -t", false)
}
