//go:build rig

package rig

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const temporaryVIP = rigtest.ControlPlaneVIP + "/32 dev eth0"

// awaitOwner waits until exactly one node answers ARP for the VIP.
func awaitOwner(t *testing.T, node *rigtest.Node, timeout time.Duration) {
	t.Helper()
	rigtest.Eventually(t, timeout, func() error {
		if got := rigtest.Announcers(t, network.Client, "eth0", rigtest.ControlPlaneVIP); len(got) != 1 || got[0] != node.MAC {
			return fmt.Errorf("%q answer for the VIP, want only %s", got, node)
		}
		return nil
	})
}

func (c *controlPlane) awaitHandoverReady(t *testing.T, reason string) (conditions []metav1.Condition) {
	t.Helper()
	rigtest.Eventually(t, 3*time.Minute, func() error {
		var vs v1alpha1.VirtualServer
		rigtest.Must(t, c.API.Get(t.Context(), client.ObjectKeyFromObject(&c.vs), &vs))
		conditions = vs.Status.Conditions
		if got := meta.FindStatusCondition(conditions, v1alpha1.ConditionHandoverReady); got == nil || got.Reason != reason {
			return fmt.Errorf("HandoverReady is %v, want %s", got, reason)
		}
		return nil
	})
	return conditions
}

func TestControlPlaneOwnerDies(t *testing.T) { testOwnerDies(t, false) }

func TestControlPlaneOwnerDiesBehindARPSuppression(t *testing.T) { testOwnerDies(t, true) }

func testOwnerDies(t *testing.T, suppressed bool) {
	rigtest.Long(t)
	c := newControlPlane(t)
	if suppressed {
		c.suppressARP(t)
		rigtest.Sh(t, "", "ip neigh replace "+rigtest.ControlPlaneVIP+" dev lan nud stale lladdr "+c.Directors[0].MAC)
	}
	owner, survivor := c.Directors[0], c.Directors[1]
	rigtest.Sh(t, owner.Name, "ip address add "+temporaryVIP)
	c.install(t)
	c.awaitStatus(t, v1alpha1.ReasonAddressReserved, 0)
	c.AwaitCandidates(t)
	time.Sleep(10 * time.Second)
	awaitOwner(t, owner, 0)

	stop := connectOften(t, apiEndpoint)
	owner.PowerOff(t)
	c.servers[0].Kill(t)
	time.Sleep(15 * time.Second)
	failing := stop()
	t.Logf("connections failed for %s", failing)
	if failing > 10*time.Second {
		t.Fatal("want the VIP within 10 s")
	}
	awaitOwner(t, survivor, 0)

	t.Log("the owner returns with the address, and without its pods")
	owner.Boot(t)
	rigtest.Sh(t, owner.Name, "ip address add "+temporaryVIP)
	if !suppressed {
		awaitOwner(t, owner, 10*time.Second)
		return
	}
	// The switch keeps whichever of the two has announced last, and that one must keep answering.
	rigtest.Sh(t, owner.Name, "busybox arping -U -c 1 -I eth0 "+rigtest.ControlPlaneVIP+" || true")
	time.Sleep(5 * time.Second)
	for range 15 {
		rigtest.Sh(t, network.Client, "ip neigh flush dev eth0; busybox ping -c 1 -W 2 "+rigtest.ControlPlaneVIP)
		time.Sleep(time.Second)
	}
}

func TestControlPlaneNextOwner(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	c.install(t)
	c.AwaitCandidates(t)
	c.awaitStatus(t, v1alpha1.ReasonReady, 2)
	_, next := c.roles(t)
	stop := connectOften(t, apiEndpoint)
	rigtest.Sh(t, next.Name, "ip address add "+temporaryVIP)
	time.Sleep(10 * time.Second)
	for _, node := range c.Directors {
		node.Unlabel(t, objects.DirectorLabel)
	}
	for _, node := range c.Directors {
		awaitOutput(t, time.Minute, node.Name, "ip -br link", "dummy-lvs", false)
	}
	awaitOwner(t, next, 0)
	if failing := stop(); failing > 0 {
		t.Errorf("connections failed for %s", failing)
	}
}

// The owner is outside the cluster, and each precondition is met in turn.
func TestControlPlaneHandoverSignal(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	node := c.Directors[0]
	rigtest.Sh(t, network.Client, "ip address add "+temporaryVIP)
	t.Cleanup(func() {
		_, _ = network.Run(context.Background(), network.Client, "", "sh", "-c", "ip address del "+temporaryVIP)
	})
	c.Create(t, c.vs.DeepCopy())
	node.Unlabel(t, v1alpha1.LabelControlPlane)
	node.Label(t, objects.DirectorLabel, "true")
	node.Director.Start(t)
	c.awaitStatus(t, v1alpha1.ReasonAddressClaimed, 0)
	c.awaitHandoverReady(t, v1alpha1.ReasonDirectorsPending)
	node.Label(t, v1alpha1.LabelControlPlane, "")
	c.awaitHandoverReady(t, v1alpha1.ReasonAPIServersPending)
	node.Agent.Start(t)
	if ready := meta.FindStatusCondition(c.awaitHandoverReady(t, v1alpha1.ReasonReady), v1alpha1.ConditionReady); ready != nil {
		t.Errorf("helm --wait would wait for %v", ready)
	}
	c.servers[0].Kill(t)
	c.awaitHandoverReady(t, v1alpha1.ReasonAPIServersPending)
}

func TestControlPlaneAddressIsReserved(t *testing.T) {
	rigtest.Long(t)
	c := newControlPlane(t)
	c.PatchPool(t, `{"spec":{"allow":[{"name":"services","services":"Automatic","addresses":["192.168.11.100-192.168.11.101"]}]}}`)
	stop := keepGuestBusy()
	defer stop()
	c.Directors[0].Manager.Start(t)
	c.Create(t, &corev1.Service{
		Namespace: "default", Name: "tenant",
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 6443}}},
	})
	rigtest.Eventually(t, time.Minute, func() error {
		return c.API.Get(t.Context(), client.ObjectKey{Name: "192.168.11.101"}, &v1alpha1.AddressClaim{})
	})
}

func TestControlPlaneResetsClientsOfADeadNode(t *testing.T) {
	rigtest.Long(t)
	for _, role := range []string{"active", "standby"} {
		t.Run(role, func(t *testing.T) {
			c := newControlPlane(t)
			c.install(t)
			c.AwaitCandidates(t)
			c.awaitSynced(t)
			c.awaitStatus(t, v1alpha1.ReasonReady, 2)
			lost := c.servers[0]
			if (lost == c.activeServer(t)) != (role == "active") {
				lost = c.servers[1]
			}
			var clients sync.WaitGroup
			for range 5 {
				clients.Go(func() {
					pause := longestPause(t, 25*time.Second)
					t.Logf("a client had no answer for %s", pause)
					if pause > guaranteed(serverBound) {
						t.Fail()
					}
				})
			}
			time.Sleep(2 * syncDelay)
			lost.Node.PowerOff(t)
			lost.Kill(t)
			clients.Wait()
		})
	}
}

// longestPause sends requests over one HTTP/2 connection, which client-go replaces only after an error.
func longestPause(t *testing.T, duration time.Duration) (longest time.Duration) {
	core, _ := apiClient(t, network.Client, apiEndpoint)
	answered := time.Now()
	for end := answered.Add(duration); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		err := core.RESTClient().Get().AbsPath("/version").MaxRetries(0).Timeout(3 * time.Second).Do(t.Context()).Error()
		longest = max(longest, time.Since(answered))
		if err == nil {
			answered = time.Now()
		}
	}
	return longest
}
