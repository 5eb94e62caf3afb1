package main

import (
	"context"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/agreement"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// master is the preferred director and backup the other one, as VRRP names them.
const master, backup = "director1", "director2"

// Names of the director steps.
const directorStop, directorFailure, directorReturn = "directorStop", "directorFailure", "return"

// masterValues returns the chart values that give the master a higher priority and a short
// preemption delay.
func masterValues() []string {
	const entry = "pool.election.priorities[0]."
	return []string{
		entry + "priority=100",
		entry + `nodeSelector.matchLabels.kubernetes\.io/hostname=` + master,
		"pool.election.preemption.delay=5s",
	}
}

// lease is the Lease of the pool's only group.
var lease = types.NamespacedName{Namespace: deploy.Namespace, Name: "default-0"}

// watchAgreement samples the Lease and the statuses until the returned function is called.
func (s *stage) watchAgreement(ctx context.Context) (report func() agreement.Report) {
	return agreement.Start(ctx, agreement.Options{Reader: s.api, Pool: "default", Lease: lease, VirtualServer: s.virtualServer})
}

// awaitHolder waits until a node holds the Lease.
func (s *stage) awaitHolder(ctx context.Context, node string) error {
	return await(ctx, node+" to hold the Lease", func() (bool, error) {
		var now coordinationv1.Lease
		err := s.api.Get(ctx, lease, &now)
		return err == nil && now.Spec.HolderIdentity != nil && *now.Spec.HolderIdentity == node, err
	})
}

// stopDirector deletes the active director's pod. It hands over, and the replacement pod takes the
// VIP back.
func (s *stage) stopDirector(ctx context.Context) (step, error) {
	from := time.Now()
	var pods corev1.PodList
	if err := s.api.List(ctx, &pods, client.InNamespace(deploy.Namespace), deploy.DirectorPods()); err != nil {
		return step{}, fmt.Errorf("listing the directors' pods: %w", err)
	}
	for i := range pods.Items {
		if pods.Items[i].Spec.NodeName != master {
			continue
		}
		if err := s.api.Delete(ctx, &pods.Items[i]); err != nil {
			return step{}, fmt.Errorf("deleting the active director's pod: %w", err)
		}
	}
	return s.awaitHolders(ctx, directorStop, from, backup, master)
}

// failDirector powers off the active director's node.
func (s *stage) failDirector(ctx context.Context) (step, error) {
	from := time.Now()
	if err := s.deployment.Lab.Kill(ctx, master); err != nil {
		return step{}, err
	}
	return s.awaitHolders(ctx, directorFailure, from, backup)
}

// returnDirector boots the node again. Its director preempts the backup.
func (s *stage) returnDirector(ctx context.Context) (step, error) {
	from := time.Now()
	if err := s.deployment.Lab.Start(ctx, master); err != nil {
		return step{}, err
	}
	return s.awaitHolders(ctx, directorReturn, from, master)
}

// awaitHolders waits until each node has held the Lease in turn, and summarizes the requests since
// from.
func (s *stage) awaitHolders(ctx context.Context, name string, from time.Time, nodes ...string) (step, error) {
	for _, node := range nodes {
		if err := s.awaitHolder(ctx, node); err != nil {
			return step{}, err
		}
	}
	if err := waiting.For(ctx, settleTime); err != nil {
		return step{}, err
	}
	return s.summary(name, from), nil
}
