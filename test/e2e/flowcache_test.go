//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const cacheValue = "flowCache.enabled=true"

// withCache adds the value for the flag -flow-cache.
func withCache(values []string) []string {
	if *flowCache {
		return append(slices.Clip(values), cacheValue)
	}
	return values
}

// awaitFlowCache waits until the cache of director1 is attached or has another of the reasons.
func (s *suite) awaitFlowCache(t *testing.T, reasons ...string) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		var node v1alpha1.RealServerNode
		noError(t, s.api.Get(t.Context(), client.ObjectKey{Name: director1}, &node))
		got := meta.FindStatusCondition(node.Status.Conditions, v1alpha1.ConditionFlowCache)
		if got == nil || got.Reason != v1alpha1.ReasonFlowCacheAttached && !slices.Contains(reasons, got.Reason) {
			return fmt.Sprintf("the condition FlowCache is %+v", got)
		}
		t.Log(got.Message)
		return ""
	})
}
