package director

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Installation identifies a director's installation by the DaemonSet that owns its pod. The zero
// Installation is never removed.
type Installation struct {
	Reader    client.Reader
	Namespace string
	PodUID    types.UID
}

// owner returns the DaemonSet that owns the director's pod, or nil.
func (i Installation) owner(ctx context.Context) (*metav1.OwnerReference, error) {
	if i.Reader == nil {
		return nil, nil
	}
	var pods corev1.PodList
	if err := i.Reader.List(ctx, &pods, client.InNamespace(i.Namespace)); err != nil {
		return nil, fmt.Errorf("finding the director's own pod: %w", err)
	}
	for _, pod := range pods.Items {
		if owner := metav1.GetControllerOf(&pod); pod.UID == i.PodUID && owner != nil {
			return owner, nil
		}
	}
	return nil, nil
}

// Selects reports whether the DaemonSet selects the node, so that a terminating director will be
// replaced. Without a DaemonSet it assumes that something else restarts the director.
func (i Installation) Selects(ctx context.Context, nodeName string) (bool, error) {
	owner, err := i.owner(ctx)
	if err != nil || owner == nil {
		return true, err
	}
	var set appsv1.DaemonSet
	if err := i.Reader.Get(ctx, types.NamespacedName{Namespace: i.Namespace, Name: owner.Name}, &set); err != nil {
		return true, client.IgnoreNotFound(err)
	}
	var node corev1.Node
	if err := i.Reader.Get(ctx, types.NamespacedName{Name: nodeName}, &node); err != nil {
		return !apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	}
	return labels.SelectorFromSet(set.Spec.Template.Spec.NodeSelector).Matches(labels.Set(node.Labels)), nil
}

// removed reports whether the pool is marked for the removal of this installation.
func (i Installation) removed(ctx context.Context, pool *v1alpha1.DirectorPool) (bool, error) {
	mark := pool.Annotations[v1alpha1.AnnotationRemoval]
	if mark == "" {
		return false, nil
	}
	own, err := i.owner(ctx)
	if err != nil {
		return false, err
	}
	if own == nil || string(own.UID) != mark {
		log.FromContext(ctx).V(1).Info("Ignoring the removal mark of another installation", "pool", pool.Name, "daemonSet", mark)
		return false, nil
	}
	log.FromContext(ctx).Info("Leaving the DirectorPool, which is marked for removal", "pool", pool.Name)
	return true, nil
}
