// Package uninstall makes the running directors and agents clean up their nodes before the operator
// is deleted. Start with [Run].
package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
)

const pollInterval = 2 * time.Second

// Options configures Run.
type Options struct {
	Client client.Client
	// DaemonSet names the directors' DaemonSet.
	DaemonSet types.NamespacedName
	// Agents names the real-server agents' DaemonSet. Run does not wait for pods on nodes that it
	// does not select. If the name is empty, agents are assumed to run on all nodes.
	Agents types.NamespacedName
	// Job names the Job that runs the uninstallation, in the DaemonSet's namespace. If it is set, Run
	// refuses to uninstall a DaemonSet that was created after that Job.
	Job string
	// Timeout bounds the whole cleanup.
	Timeout time.Duration
	// Progress receives a line whenever the remaining work changes, and a final summary.
	Progress io.Writer
}

// ErrIncomplete means that some nodes were not cleaned up. The wrapping error names them.
var ErrIncomplete = errors.New("not all nodes are cleaned up")

// Run marks all DirectorPools for removal, including those created meanwhile, so that the directors
// leave. It waits until no Director remains and no pod has a VIP, and then deletes the election
// Leases. After a minute it skips Directors whose Node does not exist or is not selected by the
// DaemonSet. It retries API errors.
//
// An error other than ErrControlPlane and ErrStaleJob wraps ErrIncomplete unless ctx was canceled.
// The pools then stay marked, and Run can be called again.
func Run(ctx context.Context, o Options) error {
	ctx, done := context.WithTimeout(ctx, o.Timeout)
	defer done()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	// No process may be left to delete the Director of a deleted or foreign node. Such objects get only part of the
	// timeout, so that they cannot make the uninstallation fail.
	strayDeadline := time.Now().Add(min(strayTimeout, o.Timeout/2))
	var last string
	for {
		remains, err := o.poll(ctx)
		output := remains.String()
		switch {
		case errors.Is(err, ErrControlPlane), errors.Is(err, ErrStaleJob):
			return err
		case err != nil:
			output = "Retrying: " + err.Error()
		case remains.finished(time.Now().Before(strayDeadline)):
			if err := o.removeLeases(ctx, slices.Concat(remains.gone, remains.others)); err != nil {
				// Leftover Leases are harmless: a later installation takes them over.
				fmt.Fprintln(o.Progress, "Leases were not deleted: "+err.Error())
			}
			fmt.Fprintln(o.Progress, remains.summary())
			return nil
		case remains.orphaned:
			return fmt.Errorf("%w: DaemonSet %s does not exist, so no director can clean up: %s; run director cleanup on these nodes", ErrIncomplete, o.DaemonSet, remains)
		}
		if output != last && ctx.Err() == nil {
			fmt.Fprintln(o.Progress, output)
			last = output
		}
		select {
		case <-ctx.Done():
			if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return ctx.Err()
			}
			return fmt.Errorf("%w after %s. %s.\n%s", ErrIncomplete, o.Timeout, last, advice)
		case <-ticker.C:
		}
	}
}

const advice = "Check the director on each node (its log, and kubectl describe directors.lvs-operator.io NODE), " +
	"or stop it and run director cleanup there. " +
	"A node that is down cannot be cleaned up, but a reboot clears its kernel state. Delete its Node or its Director and uninstall again, " +
	"or skip the cleanup with helm uninstall --no-hooks. To cancel the uninstallation, remove the mark: " +
	"kubectl annotate directorpools.lvs-operator.io --all " + v1alpha1.AnnotationRemoval + "-"

// poll marks any unmarked pools, and returns what is left.
func (o Options) poll(ctx context.Context) (remaining, error) {
	var set appsv1.DaemonSet
	err := o.Client.Get(ctx, o.DaemonSet, &set)
	if client.IgnoreNotFound(err) != nil {
		return remaining{}, fmt.Errorf("reading DaemonSet %s: %w", o.DaemonSet, err)
	}
	if apierrors.IsNotFound(err) {
		left, err := o.remaining(ctx, nil)
		left.orphaned = true
		return left, err
	}
	// A Job can survive an interrupted uninstallation, for example while its image is missing. If it starts later, it
	// must not remove the next installation.
	if err := o.checkJob(ctx, &set); err != nil {
		return remaining{}, err
	}
	if err := o.mark(ctx, string(set.UID)); err != nil {
		return remaining{}, err
	}
	return o.remaining(ctx, &set)
}

// mark annotates every DirectorPool with the DaemonSet's UID.
func (o Options) mark(ctx context.Context, uid string) error {
	var pools v1alpha1.DirectorPoolList
	if err := o.list(ctx, &pools); err != nil {
		return fmt.Errorf("listing DirectorPools: %w", err)
	}
	if err := o.protectControlPlane(ctx, pools.Items, uid); err != nil {
		return err
	}
	for i := range pools.Items {
		pool := &pools.Items[i]
		if pool.Annotations[v1alpha1.AnnotationRemoval] == uid {
			continue
		}
		before := pool.DeepCopy()
		if pool.Annotations == nil {
			pool.Annotations = map[string]string{}
		}
		// A pool that the user created outlives the uninstallation, and keeps this mark. The directors of a later
		// installation have another DaemonSet, so the UID lets them ignore it.
		pool.Annotations[v1alpha1.AnnotationRemoval] = uid
		if err := o.Client.Patch(ctx, pool, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("marking DirectorPool %s: %w", pool.Name, err)
		}
		fmt.Fprintf(o.Progress, "DirectorPool %s is marked for removal.\n", pool.Name)
	}
	return nil
}

// remaining reads what is left. set is nil if the DaemonSet does not exist.
func (o Options) remaining(ctx context.Context, set *appsv1.DaemonSet) (remaining, error) {
	var directors v1alpha1.DirectorList
	if err := o.list(ctx, &directors); err != nil {
		return remaining{}, fmt.Errorf("listing Directors: %w", err)
	}
	var nodes v1alpha1.RealServerNodeList
	if err := o.list(ctx, &nodes); err != nil {
		return remaining{}, fmt.Errorf("listing RealServerNodes: %w", err)
	}
	placements, err := o.placements(ctx, directors.Items, set)
	if err != nil {
		return remaining{}, err
	}
	hasAgent, err := o.agentNodes(ctx, nodes.Items)
	if err != nil {
		return remaining{}, fmt.Errorf("reading DaemonSet %s: %w", o.Agents, err)
	}
	left := remainingOf(directors.Items, placements, nodes.Items, hasAgent)
	left.labeled, err = o.labeledNodes(ctx)
	return left, err
}

// trim drops the large fields that the uninstallation does not read.
func trim(object client.Object) client.Object {
	object.SetManagedFields(nil)
	switch object := object.(type) {
	case *corev1.Node:
		object.Status = corev1.NodeStatus{}
	case *v1alpha1.RealServerNode:
		object.Status.HandedOnPods = nil
	case *v1alpha1.VirtualServer:
		delete(object.Annotations, corev1.LastAppliedConfigAnnotation)
		object.Status.RealServers = nil
	}
	return object
}

// list treats a kind whose CRD is already deleted as empty.
func (o Options) list(ctx context.Context, into client.ObjectList) error {
	err := paging.List(ctx, o.Client, into, trim)
	if meta.IsNoMatchError(err) || apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
