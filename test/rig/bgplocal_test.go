//go:build rig

package rig

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// Each director peers with a BIRD on its own node, which has the only session to the router.
func TestBGPThroughTheNodesDaemon(t *testing.T) {
	rigtest.Long(t)
	settings, bird := rigtest.GuideSection(t, "Beside the node's own routing daemon")
	s := newBGPSite(t, 2, func(spec *v1alpha1.DirectorPoolSpec) { spec.BGP = settings })
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	for i, node := range s.Directors {
		node.Label(t, corev1.LabelHostname, settings.Peers[i].NodeSelector.MatchLabels[corev1.LabelHostname])
		rigtest.StartBIRD(t, node.Name, strings.Replace(bird, s.Directors[0].IP(), node.IP(), 1))
		awaitPeer(t, node, settings.Peers[i].Name, "Established")
	}
	s.serveHosts(t)
	wantSource(t, network.Far, rigtest.HTTP(spreadVIP6), "fd00:12::10")

	t.Run("preference", func(t *testing.T) {
		active, standby := s.roles(t)
		awaitNextHops(t, singleVIP, active)
		wantNoFailures(t, s.keepsConnections(t, spreadAddress, func() {
			active.Cordon(t, true)
			for _, vip := range []string{singleVIP, spreadVIP, spreadVIP6} {
				awaitNextHops(t, vip, standby)
			}
		}))
		active.Cordon(t, false)
		s.awaitSpread(t, spreadVIP)
	})
	t.Run("withdrawal", func(t *testing.T) {
		for name, vip := range map[string]string{"spread": spreadVIP, "spread-ipv6": spreadVIP6} {
			s.Patch(t, s.VirtualServer(t, name), `{"spec":{"realServers":[]}}`)
			awaitNextHops(t, vip)
		}
	})
	t.Run("takeover", func(t *testing.T) {
		active, standby := s.roles(t)
		wantRecovery(t, s.keepsConnections(t, rigtest.HTTP(singleVIP), func() {
			time.Sleep(syncDelay)
			active.PowerOff(t)
			awaitNextHops(t, singleVIP, standby)
		}), takeoverBound)
	})
}
