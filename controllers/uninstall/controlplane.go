package uninstall

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// ErrControlPlane means that nothing was changed, because the operator serves the API server's VIP.
var ErrControlPlane = errors.New("refusing to uninstall")

// protectControlPlane ignores rejected VirtualServers, so that a tenant cannot prevent an uninstallation.
func (o Options) protectControlPlane(ctx context.Context, pools []v1alpha1.DirectorPool, mark string) error {
	// If all pools have this mark, an earlier attempt has passed the check, and the VIP is already being removed.
	if !slices.ContainsFunc(pools, func(pool v1alpha1.DirectorPool) bool { return pool.Annotations[v1alpha1.AnnotationRemoval] != mark }) {
		return nil
	}
	var servers v1alpha1.VirtualServerList
	if err := o.list(ctx, &servers); err != nil {
		return fmt.Errorf("listing VirtualServers: %w", err)
	}
	for i := range servers.Items {
		vs := &servers.Items[i]
		accepted := meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionAccepted)
		if accepted && parsed.IsControlPlane(&vs.Spec) && vs.Annotations[v1alpha1.AnnotationAllowUninstall] != "true" {
			return fmt.Errorf("%w: kubelets and other clients may reach the API server through %s. Give them another endpoint, and then run: "+
				"kubectl annotate -n %s virtualservers.lvs-operator.io %s %s=true",
				ErrControlPlane, vs.Spec.Addresses[0], vs.Namespace, vs.Name, v1alpha1.AnnotationAllowUninstall)
		}
	}
	return nil
}
