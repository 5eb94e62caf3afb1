//go:build rig

package rig

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// strictFilter is the chain of firewalld's IPv6_rpfilter=strict.
const strictFilter = `type filter hook prerouting priority filter + 10
	icmpv6 type { nd-router-advert, nd-neighbor-solicit } accept
	meta nfproto ipv6 fib saddr . mark . iif oif missing drop`

// Each worker has a strict filter, which harms only if its IPv6 routes are asymmetric.
func TestReversePathFilterOnWorkers(t *testing.T) {
	rigtest.Long(t)
	s := egressSite{pool: pool{rigtest.New(t, objects.AllowEgress)}}
	s.AddDirector(t)
	rigtest.Respond(t, network.Far, ":80")
	s.Create(t, mailServer(func(spec *spec) { spec.Egress = &v1alpha1.Egress{} }))

	t.Log("one network")
	node := s.addFilteringWorker(t, network.Worker(1), "true")
	s.awaitEgress(t, v1alpha1.ReasonReady)
	s.AwaitCondition(t, "mail", v1alpha1.ConditionReady, v1alpha1.ReasonReady)
	wantSource(t, network.Far, rigtest.HTTP(webVIP6), farIPs[1])
	wantSource(t, podOf(node), rigtest.HTTP(farIPs[1]), webVIP6)

	t.Log("two networks")
	node = s.addFilteringWorker(t, network.Worker(2), `ip route delete fd00:12::/64; ip route add ::/0 dev eth1
		ip route add fd00:11::/64 dev eth0 table 100; ip route add ::/0 via fd00:11::1 table 100
		ip -6 rule add pref 100 from fd00:11::32 table 100`)
	s.awaitEgress(t, v1alpha1.ReasonReversePathFiltered)
	if connects(t, podOf(node), farIPs[1], 1) {
		t.Error("egress works although it is reported as filtered")
	}
	s.wantFiltered(t, node, network.Far, 2, v1alpha1.ReasonPossiblyFiltered, func(metav1.Condition) string {
		return "nft 'flush chain inet host test; add rule inet host test meta nfproto ipv6 fib saddr . mark oif missing drop'"
	})
	s.awaitEgress(t, v1alpha1.ReasonReady)
	wantSource(t, podOf(node), rigtest.HTTP(farIPs[1]), webVIP6)

	t.Log("a tunnel")
	host := network.Worker(3)
	host.Bridge = "remote" // Host.Remote does not apply to nodes.
	host.Addresses = []string{"192.168.12.33/24", "fd00:12::33/64"}
	host.Setup = []string{"route add 192.168.11.0/24 via 192.168.12.1", "route add fd00:11::/64 via fd00:12::1"}
	node = s.addFilteringWorker(t, host, "true")
	// A tunnel leads to an InternalIP.
	addInternalIP := `[{"op":"add","path":"/status/addresses/-","value":{"type":"InternalIP","address":"fd00:12::33"}}]`
	object := &corev1.Node{Name: node.Name}
	rigtest.Must(t, s.API.Status().Patch(t.Context(), object, client.RawPatch(types.JSONPatchType, []byte(addInternalIP))))
	s.wantFiltered(t, node, network.Client, 3, v1alpha1.ReasonReversePathFiltered, func(ready metav1.Condition) string { return commandIn(t, ready) })
}

func (p pool) addFilteringWorker(t *testing.T, host network.Host, setup string) *rigtest.Node {
	t.Helper()
	node := p.AddNode(t, host, nil)
	rigtest.Sh(t, node.Name, "set -e; "+setup)
	addTable(t, node.Name, "host", strictFilter)
	startRoutedPod(t, node)
	return node
}

// wantFiltered wants "mail" to report a real fault on a node, until the command of remedy has repaired it.
func (p pool) wantFiltered(
	t *testing.T, node *rigtest.Node, from string, servers int, reason string, remedy func(metav1.Condition) string,
) {
	t.Helper()
	p.Directors[0].AwaitRealServers(t, webVIP6, servers)
	ready := p.AwaitCondition(t, "mail", v1alpha1.ConditionReady, reason)
	wantMentions(t, ready, node.Name, "table inet host")
	status := 1
	if reason == v1alpha1.ReasonPossiblyFiltered {
		status = 0
		if !connects(t, network.Client, webVIP6, servers) {
			t.Error("a client on the VIP's network cannot connect")
		}
	}
	wantLVS(t, "why "+rigtest.HTTP(webVIP6), status, reason, node.Name)
	if works4, works6 := connects(t, from, webVIP, servers), connects(t, from, webVIP6, servers); !works4 || works6 {
		t.Errorf("IPv4 works: %t, IPv6 works: %t; want only IPv4", works4, works6)
	}
	rigtest.Sh(t, node.Name, remedy(ready))
	p.AwaitCondition(t, "mail", v1alpha1.ConditionReady, v1alpha1.ReasonReady)
	if !connects(t, from, webVIP6, servers) {
		t.Error("connections still fail")
	}
}

// commandIn returns the command with which a condition's message ends.
func commandIn(t *testing.T, condition metav1.Condition) string {
	t.Helper()
	match := regexp.MustCompile(`; [^:;]+: (.+)$`).FindStringSubmatch(condition.Message)
	if match == nil {
		t.Fatalf("the message %q has no command", condition.Message)
	}
	t.Log(condition.Message)
	return match[1]
}

// connects reports whether n consecutive requests of a host succeed.
func connects(t *testing.T, host, address string, n int) bool {
	for range n {
		if replier(t, network.Dial(host), "tcp", rigtest.HTTP(address)) == "" {
			return false
		}
	}
	return true
}

func (p pool) awaitMessage(t *testing.T, name, kind, text string) {
	t.Helper()
	rigtest.Eventually(t, 2*time.Minute, func() error {
		if c := meta.FindStatusCondition(p.VirtualServer(t, name).Status.Conditions, kind); c == nil || !strings.Contains(c.Message, text) {
			return fmt.Errorf("the condition %s of %s is %+v, want a message with %q", kind, name, c, text)
		}
		return nil
	})
}
