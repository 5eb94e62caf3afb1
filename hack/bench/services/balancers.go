package main

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
)

// The keys of the load balancers in the result file.
const (
	metalLB = "metallb"
	ours    = "ours"
)

// addresses is the range from which Services get their addresses.
const addresses = "192.168.11.230-192.168.11.239"

// balancer is a load balancer under test.
type balancer struct {
	name string
	// announcer is the DaemonSet whose pods announce addresses.
	announcer                      types.NamespacedName
	install, installBGP, uninstall func(context.Context) error
	// settle waits until the load balancer is ready for the next event.
	settle func(context.Context) error
}

func metalLBBalancer(m *deploy.MetalLB) balancer {
	return balancer{
		name: metalLB, announcer: types.NamespacedName{Namespace: "metallb-system", Name: "speaker"},
		install:    func(ctx context.Context) error { return m.Install(ctx, addresses) },
		installBGP: func(ctx context.Context) error { return m.InstallBGP(ctx, routedAddresses) },
		uninstall: func(ctx context.Context) error {
			// A running controller would revoke the Services' addresses.
			return errors.Join(m.Kubectl(ctx, "", "--namespace", "metallb-system", "scale", "deployment", "controller", "--replicas", "0"),
				m.Kubectl(ctx, "", "delete", "-f", m.Manifest))
		},
		settle: func(context.Context) error { return nil },
	}
}

func operatorBalancer(d *deploy.Deployment, api client.Client) balancer {
	return balancer{
		name: ours, announcer: types.NamespacedName{Namespace: deploy.Namespace, Name: deploy.DaemonSet},
		install: func(ctx context.Context) error { return d.Install(ctx, "range="+addresses) },
		installBGP: func(ctx context.Context) error {
			const peer = "pool.bgp.peers[0]."
			return d.Install(ctx, "range="+routedAddresses, "pool.bgp.localASN=64513", peer+"name=router", peer+"address=192.168.11.1", peer+"asn=64512", peer+"holdTime=3s")
		},
		uninstall: d.Uninstall,
		settle:    func(ctx context.Context) error { return deploy.AwaitConnectionSync(ctx, api) },
	}
}
