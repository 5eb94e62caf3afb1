package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// stepDuration is the time between the steps of a replacement.
	stepDuration = time.Second
	// agentDelay is how long an agent takes to report a change.
	agentDelay = 50 * time.Millisecond
)

// Replace replaces an app's pod on a node in four steps: the new pod starts and becomes ready, and the old one terminates
// and disappears. The pod must be among the app's first 100. Calls for different apps may overlap.
func (c *Cluster) Replace(ctx context.Context, app *App, number int) error {
	n := c.nodes[number]
	at := slices.IndexFunc(app.slices[0], func(p *pod) bool { return p.node == n })
	if at < 0 {
		return fmt.Errorf("%s has no pod on node %d", app.Name, number)
	}
	old, next := app.slices[0][at], n.addPod(app)
	steps := []func() error{
		func() error {
			next.ready = false
			app.slices[0] = append(app.slices[0], next)
			return c.store(ctx, next)
		},
		func() error {
			next.ready = true
			return c.store(ctx, next)
		},
		func() error {
			old.terminating = true
			return c.store(ctx, old)
		},
		func() error { return c.delete(ctx, old) },
	}
	for _, step := range steps {
		err := errors.Join(step(), c.API.Update(ctx, app.slice(0)), waiting.For(ctx, agentDelay), c.report(ctx, n), waiting.For(ctx, stepDuration))
		if err != nil {
			return fmt.Errorf("replacing pod %s: %w", old.name, err)
		}
	}
	return nil
}

func (c *Cluster) delete(ctx context.Context, p *pod) error {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	isPod := func(other *pod) bool { return other == p }
	p.node.pods = slices.DeleteFunc(p.node.pods, isPod)
	p.app.slices[0] = slices.DeleteFunc(p.app.slices[0], isPod)
	return c.API.Delete(ctx, &corev1.Pod{Namespace: p.app.Namespace, Name: p.name}, client.GracePeriodSeconds(0))
}

// CheckStatus returns an error unless the status of the app's VirtualServer shows its current pods in service.
func (a *App) CheckStatus(status *v1alpha1.VirtualServerStatus) error {
	pods, counts := slices.Concat(a.slices...), status.RealServerCounts
	ready := meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady)
	if !ready || counts == nil || int(counts.Ready) != len(pods) || counts.Total != counts.Ready {
		return fmt.Errorf("%s does not have %d pods in service: %+v, %+v", a.Name, len(pods), counts, status.Conditions)
	}
	for _, server := range status.RealServers {
		if !slices.ContainsFunc(pods, func(p *pod) bool { return p.ip == server.Address }) {
			return fmt.Errorf("%s still lists %s", a.Name, server.Address)
		}
	}
	return nil
}
