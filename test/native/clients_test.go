//go:build rig

package native

import (
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// A switch that suppresses ARP floods no announcement to nodes, and the directors never see their requests.
func TestClientsOnNodesFollowATakeover(t *testing.T) {
	r := rigtest.New(t)
	first := r.AddDirector(t)
	r.AwaitHolder(t, first)
	second := r.AddDirector(t)
	flooded, suppressed := r.AddNode(t, network.Worker(1), nil), r.AddNode(t, network.Worker(2), nil)
	vips := []string{"192.168.11.200", "fd00:11::200"}
	for i, node := range []*rigtest.Node{flooded, suppressed} {
		node.Agent.Start(t)
		node.AddDualStackPod(t, fmt.Sprint("pod-", i), map[string]string{"app": "web"})
	}
	r.Serve(t, rigtest.Web("web", vips[0], func(spec *v1alpha1.VirtualServerSpec) {
		spec.Addresses = append(spec.Addresses, v1alpha1.IPAddress(vips[1]))
		spec.RealServers, spec.HealthChecks = nil, nil
		spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}
	}))
	r.AwaitCandidates(t)
	second.Director.Replace(t) // It reads the new routes at once, instead of in its next audit.
	r.AwaitCandidates(t)
	rigtest.Sh(t, suppressed.Name, `nft 'table netdev leaf { chain in { type filter hook ingress device eth0 priority 0;
		meta pkttype != host arp saddr ip `+vips[0]+` drop; meta pkttype != host icmpv6 type nd-neighbor-advert drop; }; }'`)
	for _, node := range []*rigtest.Node{flooded, suppressed} {
		for _, vip := range vips {
			rigtest.Sh(t, node.Name, "ip neighbor replace "+vip+" lladdr "+first.MAC+" dev eth0 nud reachable")
		}
	}
	first.PowerOff(t)
	r.AwaitHolder(t, second)
	// Nothing uses the entries, so only an announcement can change them.
	for _, node := range []*rigtest.Node{flooded, suppressed} {
		for _, vip := range vips {
			rigtest.Eventually(t, 5*time.Second, func() error {
				if entry := rigtest.Sh(t, node.Name, "ip neighbor show "+vip); !strings.Contains(entry, second.MAC) {
					return fmt.Errorf("%s has %q, want %s", node, entry, second.MAC)
				}
				return nil
			})
		}
	}
}
