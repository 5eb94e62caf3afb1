//go:build envtest

package service

import (
	"fmt"
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// expectBothFamilies waits until the Service has two VirtualServers with the summary.
func (d declaring) expectBothFamilies(settings string) {
	d.t.Helper()
	d.eventually(func() string {
		var servers v1alpha1.VirtualServerList
		d.must(d.Client.List(d.t.Context(), &servers, client.MatchingLabels{v1alpha1.LabelService: d.name}))
		if len(servers.Items) != 2 {
			return fmt.Sprintf("the Service has %d VirtualServers, want 2", len(servers.Items))
		}
		for _, vs := range servers.Items {
			if got := summary(&vs.Spec); got != settings {
				return fmt.Sprintf("VirtualServer %s has %q, want %q", vs.Name, got, settings)
			}
		}
		return ""
	})
}

func testDualStack(t *testing.T, c testCluster) {
	c.patch(&v1alpha1.DirectorPool{Name: "default"},
		`{"spec": {"allow": [{"name": "office", "services": "Automatic", "addresses": ["198.18.0.0/20", "2001:db8::/120"]}]}}`)
	d := c.declaring(t, good)
	d.expect(applied, "", goodSummary)

	// A family that is added after a mistake gets the last good settings too.
	d.declare("scheduler: fastest")
	d.expect(refused, "the last good settings apply", goodSummary)
	d.patch(web(d.name), `{"spec": {"ipFamilyPolicy": "RequireDualStack"}}`)
	d.expectBothFamilies(goodSummary)

	d.declare("{scheduler: rr, healthChecks: [{port: 22}]}")
	d.expectBothFamilies("rr TCP:22")

	host := endpoints("2001:db8:1::9", false)
	host.Name = d.name
	host.AddressType = discoveryv1.AddressTypeIPv6
	host.Labels[discoveryv1.LabelServiceName] = d.name
	d.must(d.Client.Create(t.Context(), host))
	d.expectBothFamilies("rr")
	d.must(d.Client.Delete(t.Context(), host))
	d.expectBothFamilies("rr TCP:22")

	d.patch(web(d.name), `{"spec": {"ipFamilyPolicy": "SingleStack"}}`)
	d.expect(applied, "", "rr TCP:22")
}
