//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const addVLAN40 = "link add link eth0 name eth0.40 up type vlan id 40"

// TestUnnumberedVLANWithSourceRule sends from behind a router that drops replies on the wrong network.
func TestUnnumberedVLANWithSourceRule(t *testing.T) {
	rigtest.Long(t)
	r := rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].Addresses = []v1alpha1.AddressRange{"192.168.11.200/29", "192.168.40.200/29", "fd00:40::200/125"}
	})
	rigtest.Sh(t, "", "modprobe 8021q")
	ipOn(t, network.Router, addVLAN40, "address add 192.168.40.1/24 dev eth0.40", "address add fd00:40::1/64 dev eth0.40 nodad")
	rigtest.Sh(t, network.Router, `nft 'table inet strict { chain in { type filter hook prerouting priority -400;
iifname != "eth0.40" ip saddr 192.168.40.200 drop; iifname != "eth0.40" ip6 saddr fd00:40::200 drop;
iifname "eth0.40" ip saddr 192.168.11.200 drop; }; }'`)
	labels := map[string]string{"app": "web"}
	director := r.AddNode(t, network.Director(1), map[string]string{objects.DirectorLabel: "true"})
	r.Directors = append(r.Directors, director)
	for i, node := range []*rigtest.Node{director, r.AddNode(t, network.Worker(1), nil)} {
		joinVLAN40(t, node)
		node.AddDualStackPod(t, fmt.Sprintf("web-%d", i), labels)
		node.Agent.Start(t)
	}
	director.Director.Start(t)
	vips := []string{"192.168.11.200", "192.168.40.200", "fd00:40::200"}
	for _, vip := range vips {
		r.Create(t, rigtest.Web(nameOfVIP(vip), vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.RealServers, spec.HealthChecks, spec.PodSelector = nil, nil, &metav1.LabelSelector{MatchLabels: labels}
		}))
	}
	for _, vip := range vips {
		t.Run(vip, func(t *testing.T) {
			r.AwaitReady(t, nameOfVIP(vip))
			for _, host := range []string{network.Far, network.Director1} {
				awaitBothPods(t, host, vip)
			}
		})
	}
	t.Run("a director gets a second interface", func(t *testing.T) {
		rigtest.Sh(t, "", "ip link add second master lan up type veth peer name eth3 netns "+director.Name)
		defer rigtest.Sh(t, "", "ip link delete second")
		ipOn(t, director.Name, "link set eth3 up")
		time.Sleep(time.Second) // Only the address may tell the director about the network.
		ipOn(t, director.Name, "address add 192.168.11.99/24 dev eth3 metric 200")
		time.Sleep(time.Second)
		if macs := rigtest.Announcers(t, network.Client, "eth0", vips[0]); len(macs) != 1 {
			t.Errorf("ARP is answered by %v, want one interface", macs)
		}
	})
}

func joinVLAN40(t *testing.T, node *rigtest.Node) {
	t.Helper()
	// The client must be behind the default route, because more specific routes of the main table apply to replies too.
	ipOn(t, node.Name, "route delete 192.168.12.0/24", "route replace default via 192.168.11.1",
		"route delete fd00:12::/64", "route add default via fd00:11::1", addVLAN40)
	rigtest.Sh(t, node.Name, strings.Join([]string{
		"ip route add 192.168.40.0/24 dev eth0.40", "ip route add fd00:40::/64 dev eth0.40",
		"ip route add default via 192.168.40.1 dev eth0.40 onlink table 40", "ip rule add from 192.168.40.0/24 table 40",
		"ip -6 route add default via fd00:40::1 dev eth0.40 table 40", "ip -6 rule add from fd00:40::/64 table 40",
		// A director's processes connect from an IPv6 VIP itself, so that rule alone would send them to the router.
		"ip -6 rule add from fd00:40::/64 table main suppress_prefixlength 0",
	}, " && "))
}

// awaitBothPods waits until all of four requests succeed. The second node may report its pod after the VIP is ready.
func awaitBothPods(t *testing.T, host, vip string) {
	t.Helper()
	client := &load.SerialClient{Address: rigtest.HTTP(vip), Network: "tcp", Dial: network.Dial(host), Timeout: 2 * time.Second}
	rigtest.Eventually(t, 20*time.Second, func() error {
		sum := client.Send(t.Context(), 4)
		// A node's own processes prefer its pod.
		if sum.Failed > 0 || host == network.Far && len(sum.PerServer) != 2 {
			return fmt.Errorf("%s gets the answers %v from %s: %v", host, sum.PerServer, vip, sum.Errors)
		}
		return nil
	})
}
