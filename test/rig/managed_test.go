//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// managedPodVIP and managedPodVIP6 lead to a routed pod on the first director.
	managedPodVIP  = "192.168.11.205"
	managedPodVIP6 = "fd00:11::205"

	// carrierOutage is longer than the 6 s after which NetworkManager removes an interface's addresses.
	carrierOutage = 8 * time.Second
	// nodeLag is how much later than the control a director's node may recover. Daemons randomize their retries.
	nodeLag = 10 * time.Second
	// vipLag is how much later than its node a VIP may answer. The real servers must pass a health check first.
	vipLag = 5 * time.Second
)

var managedVIPs = []string{webVIP, webVIP6, managedPodVIP, managedPodVIP6}

// daemonCommands are the ways in which administrators and package upgrades reload a daemon.
var daemonCommands = map[rigtest.NetworkDaemon][]string{
	rigtest.Networkd: {
		"networkctl renew eth0", "networkctl reload", "systemctl restart systemd-networkd", "netplan apply", "networkctl reconfigure eth0",
	},
	rigtest.NetworkManager: {
		"systemctl reload NetworkManager", "systemctl restart NetworkManager", "nmcli device reapply eth0", "nmcli connection up lan",
	},
}

// commonCommands restart the daemons that all nodes have.
var commonCommands = []string{
	"systemctl restart systemd-resolved avahi-daemon",
	"systemctl restart systemd-udevd; udevadm trigger --action add --subsystem-match net; udevadm settle",
}

func TestCarrierLossWithNetworkManager(t *testing.T) {
	c := newComparison(t, rigtest.NetworkManager, 1)
	c.after(t, "loss of carrier", c.loseCarrier)
}

func TestNodeWithNetworkManager(t *testing.T) { compareThroughAllEvents(t, rigtest.NetworkManager) }

func TestNodeWithNetworkd(t *testing.T) { compareThroughAllEvents(t, rigtest.Networkd) }

func compareThroughAllEvents(t *testing.T, daemon rigtest.NetworkDaemon) {
	rigtest.Long(t)
	for i, name := range []string{"alone", "with a standby"} {
		t.Run(name, func(t *testing.T) {
			c := newComparison(t, daemon, i+1)
			c.after(t, "DHCP renewal", c.awaitRenewal)
			for _, command := range slices.Concat(commonCommands, daemonCommands[daemon]) {
				c.after(t, command, func(t *testing.T) {
					c.control.systemd.Sh(t, command)
					c.director.systemd.Sh(t, command)
					time.Sleep(2 * time.Second) // Some commands return before the daemon acts.
				})
			}
			c.after(t, "loss of carrier", c.loseCarrier)
		})
	}
}

// comparison has two nodes with the same daemons and a pod each. Only one of them runs the operator.
type comparison struct {
	*rigtest.Rig
	control, director managedNode
	// want is the control's view before any event.
	want []string
}

// newComparison starts that many directors, and compares the nodes for the first time.
func newComparison(t *testing.T, daemon rigtest.NetworkDaemon, directors int) *comparison {
	t.Helper()
	c := &comparison{Rig: rigtest.New(t)}
	control, director := c.AddNode(t, network.Worker(1), nil), c.AddDirectorNode(t)
	rigtest.StartDHCP(t, control.Host, director.Host)
	c.control, c.director = bootManagedNode(t, control, daemon), bootManagedNode(t, director, daemon)

	director.Director.Start(t)
	director.Agent.Start(t)
	c.Create(t, rigtest.Web("pod", managedPodVIP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Addresses = append(spec.Addresses, managedPodVIP6)
		spec.RealServers, spec.HealthChecks = nil, nil
		spec.ForwardingMethod = v1alpha1.ForwardingMethodNode
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"node": director.Name}}
	}))
	c.Serve(t, rigtest.Web("web", webVIP), rigtest.Web("web-ipv6", webVIP6))
	c.AwaitReady(t, "pod")
	if directors > 1 {
		c.AddDirector(t)
		c.AwaitCandidates(t)
	} else {
		director.AwaitCondition(t, v1alpha1.ConditionKernelAnswers, v1alpha1.ReasonAlone)
	}

	rigtest.Eventually(t, time.Minute, func() error {
		c.want = c.control.view(t)
		if text := strings.Join(c.want, "\n"); strings.Contains(text, "fails") || strings.Contains(text, "false") {
			return fmt.Errorf("the node without the operator does not work:\n%s", text)
		}
		return nil
	})
	t.Logf("the node without the operator:\n%s", strings.Join(c.want, "\n"))
	c.after(t, "start", func(*testing.T) {})
	return c
}

func bootManagedNode(t *testing.T, node *rigtest.Node, daemon rigtest.NetworkDaemon) managedNode {
	t.Helper()
	node.AddDualStackPod(t, "pod-"+node.Name, map[string]string{"node": node.Name})
	rigtest.Respond(t, node.Name, ":"+ownPort)
	systemd := rigtest.BootManaged(t, node.Host, daemon)
	systemd.Sh(t, "systemctl start systemd-resolved avahi-daemon")
	return managedNode{Node: node, systemd: systemd}
}

// after runs a subtest in which an event affects both nodes. Both must return to the control's first view, and
// all VIPs must answer a client that has to resolve them again.
func (c *comparison) after(t *testing.T, name string, event func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		event(t)
		ended := time.Now()
		c.awaitView(t, c.control, time.Minute)
		control := time.Since(ended)
		c.awaitView(t, c.director, nodeLag)
		node := time.Since(ended)
		awaitManagedVIPs(t)
		t.Logf("the control was back after %.1f s, the director's node after %.1f s, and the VIPs after %.1f s",
			control.Seconds(), node.Seconds(), time.Since(ended).Seconds())
	})
}

func (c *comparison) awaitView(t *testing.T, node managedNode, timeout time.Duration) {
	t.Helper()
	rigtest.Eventually(t, timeout, func() error {
		if diff := cmp.Diff(lineSet(c.want), lineSet(node.view(t))); diff != "" {
			return fmt.Errorf("the network of %s (-want +got):\n%s", node, diff)
		}
		return nil
	})
}

// lineSet keeps cmp from pairing unrelated lines in a diff.
func lineSet(lines []string) map[string]bool {
	set := map[string]bool{}
	for _, line := range lines {
		set[line] = true
	}
	return set
}

func awaitManagedVIPs(t *testing.T) {
	t.Helper()
	rigtest.Eventually(t, guaranteed(vipLag), func() error {
		rigtest.Sh(t, network.Client, "ip neighbor flush dev eth0")
		for _, vip := range managedVIPs {
			if !answers(t, network.Client, rigtest.HTTP(vip)) {
				return fmt.Errorf("the VIP %s does not answer", vip)
			}
		}
		return nil
	})
}

func (c *comparison) loseCarrier(t *testing.T) {
	healControl, healDirector := c.control.Cut(t, network.Cable), c.director.Cut(t, network.Cable)
	time.Sleep(carrierOutage)
	healControl()
	healDirector()
}

func (c *comparison) awaitRenewal(t *testing.T) {
	before := map[managedNode]int{}
	for _, node := range []managedNode{c.control, c.director} {
		before[node] = rigtest.DHCPAcks(t, node.Host)
	}
	rigtest.Eventually(t, 2*rigtest.RenewalInterval, func() error {
		for node, acks := range before {
			if rigtest.DHCPAcks(t, node.Host) == acks {
				return fmt.Errorf("%s has not renewed its lease", node)
			}
		}
		return nil
	})
}
