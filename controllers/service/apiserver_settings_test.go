//go:build envtest

package service

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// expectAddress waits until the Services have one address with an ipMode, and no other has an AddressClaim or a VirtualServer.
func (c testCluster) expectAddress(addr string, mode corev1.LoadBalancerIPMode, names ...string) {
	c.t.Helper()
	c.eventually(func() string {
		for _, name := range names {
			var service corev1.Service
			c.must(c.Client.Get(c.t.Context(), keyOf(name), &service))
			hasIt := func(entry corev1.LoadBalancerIngress) bool { return entry.IP == addr && *entry.IPMode == mode }
			if !slices.ContainsFunc(service.Status.LoadBalancer.Ingress, hasIt) {
				return fmt.Sprintf("%s has the status %+v, want %s with the mode %s", name, service.Status, addr, mode)
			}
		}
		var claims v1alpha1.AddressClaimList
		var servers v1alpha1.VirtualServerList
		c.must(c.Client.List(c.t.Context(), &claims))
		c.must(c.Client.List(c.t.Context(), &servers))
		if len(claims.Items) != 1 || len(servers.Items) != len(names) {
			return fmt.Sprintf("there are %d AddressClaims and %d VirtualServers", len(claims.Items), len(servers.Items))
		}
		return ""
	})
}

// The manager has its own RBAC rules here, and only its watches tell it about the new ranges.
func TestSettingsApplyToExistingServices(t *testing.T) {
	c := newTestCluster(t)
	stop := c.runManager()
	defer func() { stop() }()
	keyed := annotated(v1alpha1.AnnotationShare, "key")
	c.must(c.create("web", keyed))
	c.must(c.create("mail", keyed, onPorts(25)))
	c.expectAddress("198.18.0.1", byDirectors, "web", "mail")

	stop()
	stop = c.runManager(func(controller *Controller) { controller.DefaultMethod, controller.FollowRanges = clusterProxy, true })
	c.expectAddress("198.18.0.1", byKubeProxy, "web", "mail")

	for _, network := range []string{"198.19.1", "198.19.2"} {
		c.patch(&v1alpha1.DirectorPool{Name: "default"},
			`{"spec": {"allow": [{"name": "office", "services": "Automatic", "addresses": ["`+network+`.0/24"]}]}}`)
		c.expectAddress(network+".1", byKubeProxy, "web", "mail")
	}
	declaring{c, "web"}.expectEvent(corev1.EventTypeNormal, reasonAddressReplaced, "198.19.2.1 replaces 198.19.1.1")

	stop()
	stop = c.runManager()
	c.expectAddress("198.19.2.1", byDirectors, "web", "mail")
}
