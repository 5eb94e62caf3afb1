package deploy

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// AwaitConnectionSync waits until there are several directors, and all have synchronized their connections.
func AwaitConnectionSync(ctx context.Context, api client.Reader) error {
	return waiting.Until(ctx, 3*time.Minute, "directors to synchronize connections", func() (bool, error) {
		var all v1alpha1.DirectorList
		if err := api.List(ctx, &all); err != nil {
			return false, err
		}
		for i := range all.Items {
			if !meta.IsStatusConditionTrue(all.Items[i].Status.Conditions, v1alpha1.ConditionConnectionsSynced) {
				return false, nil
			}
		}
		return len(all.Items) > 1, nil
	})
}
