package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// event is a disruption of the cluster under client load.
type event struct {
	name string
	// prepare runs before the connections are opened, and undo after the measurement. Both are optional.
	prepare, undo func(context.Context) error
	inject        func(context.Context) error
	// settleTime is how long the load continues after the event.
	settleTime time.Duration
}

// events returns the events in order. Each one selects its node when it starts.
func (b *bench) events(lb balancer) []event {
	var announcer, worker string
	find := func(ctx context.Context) (err error) {
		announcer, err = b.announcer(ctx)
		return err
	}
	return []event{
		{name: "graceful stop", prepare: find, settleTime: 10 * time.Second, inject: func(ctx context.Context) error {
			return b.deletePod(ctx, lb, announcer)
		}},
		{name: "rolling restart", settleTime: 10 * time.Second, inject: func(ctx context.Context) error { return b.restart(ctx, lb) }},
		{
			name: "power cut of the announcing node", settleTime: 15 * time.Second,
			// Remove the pods of the node first, so that all failures come from moving the address.
			prepare: func(ctx context.Context) error {
				return errors.Join(find(ctx), b.scale(ctx, announcer, 0))
			},
			inject: func(ctx context.Context) error { return b.lab.Kill(ctx, announcer) },
			undo: func(ctx context.Context) error {
				return errors.Join(b.start(ctx, lb, announcer), b.scale(ctx, announcer, b.pods[announcer]))
			},
		},
		{
			name: "power cut of a node with pods", settleTime: 60 * time.Second,
			prepare: func(ctx context.Context) error {
				err := find(ctx)
				worker = "director1"
				if announcer == worker {
					worker = "director2"
				}
				return err
			},
			inject: func(ctx context.Context) error { return b.lab.Kill(ctx, worker) },
			undo:   func(ctx context.Context) error { return b.start(ctx, lb, worker) },
		},
		{
			name: "power cut of the announcing node with pods", settleTime: 60 * time.Second,
			// The pods of a node that an earlier event has restarted must be back.
			prepare: func(ctx context.Context) error { return errors.Join(b.awaitPods(ctx, podCount), find(ctx)) },
			inject:  func(ctx context.Context) error { return b.lab.Kill(ctx, announcer) },
			undo:    func(ctx context.Context) error { return b.start(ctx, lb, announcer) },
		},
	}
}

// runEvent injects an event under load and returns what the client observed.
func (b *bench) runEvent(ctx context.Context, e event) (row, error) {
	if e.prepare != nil {
		if err := e.prepare(ctx); err != nil {
			return row{}, err
		}
	}
	open, err := load.Hold(ctx, b.options(), openConnections)
	if err != nil {
		return row{}, err
	}
	defer func() { _ = open.Close() }()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	recorder, wait := load.Start(loading, b.options())
	if err := waiting.For(ctx, connectionAge); err != nil {
		return row{}, err
	}
	from := time.Now()
	if err := errors.Join(e.inject(ctx), waiting.For(ctx, e.settleTime)); err != nil {
		return row{}, err
	}
	to := time.Now()
	lost := open.Probe(10 * time.Second)
	stop()
	wait()
	sum := load.Summarize(recorder.Results(from, to))
	observed := row{
		Event: e.name, Requests: sum.Requests, Failed: sum.Failed, OutageMs: sum.Outage.Milliseconds(), FailingMs: sum.Failing.Milliseconds(),
		Held: openConnections, Survived: openConnections - len(lost),
	}
	if e.undo != nil {
		return observed, e.undo(ctx)
	}
	return observed, nil
}

// announcer returns the node whose MAC address the client uses for the VIP.
func (b *bench) announcer(ctx context.Context) (node string, err error) {
	err = waiting.Until(ctx, startTimeout, "a node to announce the address", func() (bool, error) {
		b.sendRequests(ctx, 1)
		neighbor, err := b.lab.Output(ctx, cluster.Client, "ip", "neigh", "show", b.vip)
		for _, n := range b.lab.Config().Nodes() {
			if strings.Contains(neighbor, n.LANMAC()) {
				node = n.Name
			}
		}
		return node != "", err
	})
	return node, err
}

func (b *bench) deletePod(ctx context.Context, lb balancer, node string) error {
	var set appsv1.DaemonSet
	if err := b.api.Get(ctx, lb.announcer, &set); err != nil {
		return fmt.Errorf("reading DaemonSet %s: %w", lb.announcer, err)
	}
	var pods corev1.PodList
	if err := b.api.List(ctx, &pods, client.InNamespace(set.Namespace), client.MatchingLabels(set.Spec.Selector.MatchLabels)); err != nil {
		return fmt.Errorf("listing the pods of %s: %w", lb.announcer, err)
	}
	for i := range pods.Items {
		if pods.Items[i].Spec.NodeName == node {
			if err := b.api.Delete(ctx, &pods.Items[i]); err != nil {
				return fmt.Errorf("deleting pod %s: %w", pods.Items[i].Name, err)
			}
			return b.awaitAnnouncers(ctx, lb)
		}
	}
	return fmt.Errorf("%s has no pod on %s", lb.announcer, node)
}

// restart is the equivalent of "kubectl rollout restart".
func (b *bench) restart(ctx context.Context, lb balancer) error {
	set := &appsv1.DaemonSet{}
	set.Namespace, set.Name = lb.announcer.Namespace, lb.announcer.Name
	patch := fmt.Sprintf(`{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`, time.Now().Format(time.RFC3339))
	if err := b.api.Patch(ctx, set, client.RawPatch(types.StrategicMergePatchType, []byte(patch))); err != nil {
		return fmt.Errorf("restarting DaemonSet %s: %w", lb.announcer, err)
	}
	return b.awaitAnnouncers(ctx, lb)
}

// awaitAnnouncers waits until all pods of the announcing DaemonSet are updated and ready.
func (b *bench) awaitAnnouncers(ctx context.Context, lb balancer) error {
	return waiting.Until(ctx, startTimeout, "the pods of "+lb.announcer.String(), func() (bool, error) {
		var set appsv1.DaemonSet
		err := b.api.Get(ctx, lb.announcer, &set)
		s := set.Status
		return s.ObservedGeneration == set.Generation && s.UpdatedNumberScheduled == s.DesiredNumberScheduled && s.NumberReady == s.DesiredNumberScheduled, err
	})
}

// scale sets the number of pods on a node and waits until they are ready.
func (b *bench) scale(ctx context.Context, node string, replicas int32) error {
	farm := &appsv1.Deployment{}
	farm.Namespace, farm.Name = "default", "web-"+node
	if err := b.api.Patch(ctx, farm, client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))); err != nil {
		return fmt.Errorf("scaling the pods of %s: %w", node, err)
	}
	all := replicas
	for other, count := range b.pods {
		if other != node {
			all += count
		}
	}
	return b.awaitPods(ctx, int(all))
}

// awaitPods waits until exactly number pods exist and all are ready.
func (b *bench) awaitPods(ctx context.Context, number int) error {
	return waiting.Until(ctx, startTimeout, fmt.Sprintf("%d pods", number), func() (bool, error) {
		var pods corev1.PodList
		if err := b.api.List(ctx, &pods, client.InNamespace("default"), client.MatchingLabels{"tier": "web"}); err != nil {
			return false, err
		}
		ready := 0
		for _, pod := range pods.Items {
			for _, condition := range pod.Status.Conditions {
				if condition.Type == corev1.PodReady && condition.Status == corev1.ConditionTrue {
					ready++
				}
			}
		}
		return ready == number && len(pods.Items) == number, nil
	})
}

// start boots a node and waits until it and the announcing pods are ready.
func (b *bench) start(ctx context.Context, lb balancer, node string) error {
	if err := b.lab.Start(ctx, node); err != nil {
		return err
	}
	err := waiting.Until(ctx, startTimeout, node+" to be Ready", func() (bool, error) {
		var object corev1.Node
		err := b.api.Get(ctx, types.NamespacedName{Name: node}, &object)
		for _, condition := range object.Status.Conditions {
			if condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue {
				return true, err
			}
		}
		return false, err
	})
	return errors.Join(err, b.awaitAnnouncers(ctx, lb))
}
