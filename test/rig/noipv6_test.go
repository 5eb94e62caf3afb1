//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var appLabels = map[string]string{"app": "web"}

// addHardenedDirector adds a director's node whose new devices have no IPv6. Its own
// interfaces have none either, unless they are listed.
func addHardenedDirector(t *testing.T, r *rigtest.Rig, withIPv6 ...string) *rigtest.Node {
	t.Helper()
	host := network.Director(len(r.Directors) + 1)
	host.Sysctls = []string{"net.ipv6.conf.all.disable_ipv6=1", "net.ipv6.conf.default.disable_ipv6=1"}
	for _, link := range withIPv6 {
		host.Sysctls = append(host.Sysctls, "net.ipv6.conf."+link+".disable_ipv6=0")
	}
	if len(withIPv6) == 0 {
		host.Addresses = host.Addresses[:1]
		host.Setup = host.Setup[:1]
	}
	node := r.AddNode(t, host, map[string]string{objects.DirectorLabel: "true"})
	r.Directors = append(r.Directors, node)
	node.Agent.Start(t)
	return node
}

func selectApp(spec *spec) {
	spec.RealServers = nil
	spec.HealthChecks = nil
	spec.PodSelector = &metav1.LabelSelector{MatchLabels: appLabels}
}

// awaitPods waits until a series of requests succeeds, and reaches the given number of pods.
func awaitPods(t *testing.T, vip string, pods int) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		if sum := rigtest.Requests(t, rigtest.HTTP(vip), 4*pods); sum.Failed > 0 || len(sum.PerServer) != pods {
			return fmt.Errorf("%s got answers from %v and the errors %q, want answers from %d pods", vip, sum.PerServer, sum.Errors, pods)
		}
		return nil
	})
}

// awaitExplanation waits until a VirtualServer is not Ready, and one of its conditions contains a text.
func awaitExplanation(t *testing.T, r *rigtest.Rig, name, text string) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		conditions := r.VirtualServer(t, name).Status.Conditions
		if !meta.IsStatusConditionFalse(conditions, v1alpha1.ConditionReady) || !strings.Contains(fmt.Sprint(conditions), text) {
			return fmt.Errorf("want %s not to be Ready because of %s, got %+v", name, text, conditions)
		}
		return nil
	})
}

// TestIPv6Disabled serves routed pods on nodes that have IPv6 disabled by sysctl.
func TestIPv6Disabled(t *testing.T) {
	r := rigtest.New(t)
	for range 2 {
		node := addHardenedDirector(t, r)
		node.AddPod(t, "pod-"+node.Name, appLabels)
		node.Director.Start(t)
	}
	r.Create(t, rigtest.Web("web", webVIP, selectApp))
	r.AwaitReady(t, "web")
	awaitPods(t, webVIP, 2)
	r.AwaitCandidates(t)

	t.Log("an IPv6 VIP reports the setting, and does not stop IPv4")
	r.Create(t, rigtest.Web("six", webVIP6, func(spec *spec) {
		spec.RealServers = []v1alpha1.RealServer{{Address: rigtest.RS1IPv6}}
	}))
	awaitExplanation(t, r, "six", "disable_ipv6")
	active, standby := pool{r}.roles(t)
	active.PowerOff(t)
	r.AwaitHolder(t, standby)
	standby.AwaitRealServers(t, webVIP, 1)
	awaitPods(t, webVIP, 1)
}

// TestIPv6OnlyOnTheUplink serves both families on nodes that enable IPv6 for each interface that needs it.
func TestIPv6OnlyOnTheUplink(t *testing.T) {
	rigtest.Long(t)
	r := rigtest.New(t)
	for range 2 {
		node := addHardenedDirector(t, r, "lo", "eth0")
		// The network plugin enables IPv6 on the pod's interface.
		rigtest.Must(t, network.Sysctl(node.Name, "net.ipv6.conf.default.disable_ipv6=0"))
		node.AddDualStackPod(t, "pod-"+node.Name, appLabels)
		rigtest.Must(t, network.Sysctl(node.Name, "net.ipv6.conf.default.disable_ipv6=1"))
		node.Director.Start(t)
	}
	r.Create(t, rigtest.Web("web", webVIP, selectApp))
	r.Create(t, rigtest.Web("six", webVIP6, selectApp))
	r.AwaitReady(t, "six")
	awaitPods(t, webVIP, 2)
	awaitPods(t, webVIP6, 2)
	r.AwaitCandidates(t)

	t.Log("a director that loses IPv6 hands over")
	active, standby := pool{r}.roles(t)
	rigtest.Must(t, network.Sysctl(active.Name, "net.ipv6.conf.eth0.disable_ipv6=1"))
	wantMentions(t, active.AwaitCondition(t, v1alpha1.ConditionInterfacesReady, v1alpha1.ReasonLinkDown), "disable_ipv6", "eth0")
	r.AwaitHolder(t, standby)

	t.Log("without a standby, it serves IPv4")
	standby.Director.Stop(t)
	r.AwaitHolder(t, active)
	awaitExplanation(t, r, "six", "has no address of the VIP's IP family")
	awaitPods(t, webVIP, 2)
	rigtest.Must(t, active.Director.Ready(t.Context()))

	t.Log("IPv6 returns")
	rigtest.Must(t, network.Sysctl(active.Name, "net.ipv6.conf.eth0.disable_ipv6=0"))
	ipOn(t, active.Name, "address add "+active.Addresses[1]+" dev eth0")
	r.AwaitReady(t, "six")
	awaitPods(t, webVIP6, 2)
}
