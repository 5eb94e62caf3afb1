//go:build rig

package rig

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const foreignClass = "example.com/other"

// addressFaults leave a Service without an address.
var addressFaults = []supportCase{
	{
		// Without a range, the chart installs no manager.
		name: "no range", exclusive: true, neverReady: true,
		configure: func(c *trial) {
			c.site.worker.Manager.Stop(c.t)
			c.onRevert(func() { c.site.worker.Manager.Start(c.t) })
		},
		why: "NoManager", mentions: "--set range=", repair: revertFault,
	},
	{
		name: "range outside the LAN", neverReady: true, configure: fromRange("192.168.50.240"),
		why: "RangeUnreachable", mentions: "192.168.50.240", repair: requestFreeAddress,
	},
	{
		name: "range exhausted", neverReady: true, configure: exhaustRange,
		why: "RangeExhausted", repair: requestFreeAddress,
	},
	{
		name: "request outside the range", neverReady: true, configure: requesting("192.168.11.5"),
		why: "AddressNotAllowed", mentions: "192.168.11.5", repair: requestFreeAddress,
	},
	{
		name: "another class", exclusive: true, neverReady: true,
		configure: func(c *trial) { c.service.Spec.LoadBalancerClass = new(foreignClass) },
		why:       "NotHandled", mentions: "services.extraClasses={" + foreignClass,
		repair: func(c *trial, _ string) {
			c.site.worker.Manager.Flags = []string{"--extra-classes=" + foreignClass}
			c.site.worker.Manager.Replace(c.t)
		},
	},
	{
		name: "ServiceLB still runs", stage: runServiceLB,
		why: "AnotherLoadBalancer", mentions: "(?s)k3s also assigns.*servicelb", repair: revertFault,
	},
	{
		name: "range of node addresses", neverReady: true, configure: fromRange("192.168.11.21"),
		why: "RangeExhausted", mentions: `no address is free.*\b[Nn]ode`, repair: requestFreeAddress,
	},
}

// fromRange adds a range to the pool, and lets the Service request it.
func fromRange(addresses ...string) func(*trial) {
	return func(c *trial) {
		const format = `[{"op":"add","path":"/spec/allow/-","value":{"name":%q,"services":%q,"addresses":["%s"]}}]`
		patch := fmt.Appendf(nil, format, c.server, v1alpha1.ServicesAutomatic, strings.Join(addresses, `","`))
		rigtest.Must(c.t, c.site.API.Patch(c.t.Context(), objects.Pool(), client.RawPatch(types.JSONPatchType, patch)))
		c.service.Annotations = map[string]string{v1alpha1.AnnotationRange: c.server}
	}
}

func requesting(address string) func(*trial) {
	return func(c *trial) { c.service.Annotations[v1alpha1.AnnotationAddresses] = address }
}

func requestFreeAddress(c *trial, _ string) {
	const format = `{"metadata":{"annotations":{%q:null,%q:%q}}}`
	c.site.Patch(c.t, c.service, fmt.Sprintf(format, v1alpha1.AnnotationRange, v1alpha1.AnnotationAddresses, c.vip))
}

func exhaustRange(c *trial) {
	fromRange("192.168.11.4")(c)
	earlier := c.service.DeepCopy()
	earlier.Name = "earlier"
	c.site.Create(c.t, earlier)
}

// runServiceLB keeps writing a node's address into the Service's status, as K3s does.
func runServiceLB(c *trial) {
	const status = `{"status":{"loadBalancer":{"ingress":[{"ip":"192.168.11.21"}]}}}`
	ctx, cancel := context.WithCancel(c.t.Context())
	var writer sync.WaitGroup
	service := c.service.DeepCopy()
	writer.Go(func() {
		for ctx.Err() == nil {
			err := c.site.API.Status().Patch(ctx, service, client.RawPatch(types.MergePatchType, []byte(status)), client.FieldOwner("k3s"))
			if err != nil && ctx.Err() == nil {
				c.t.Error(err)
			}
			time.Sleep(time.Second)
		}
	})
	c.onRevert(func() {
		cancel()
		writer.Wait()
	})
	awaitServiceCondition(c, v1alpha1.ConditionAddressReady, metav1.ConditionFalse)
}
