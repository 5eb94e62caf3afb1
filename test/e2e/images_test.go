//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
)

// runningImages returns the distinct images of the operator's pods, with "" for a pod that is not ready.
func (s *suite) runningImages(t *testing.T) (images []string) {
	var pods corev1.PodList
	noError(t, s.api.List(t.Context(), &pods, client.InNamespace(deploy.Namespace)))
	for _, pod := range pods.Items {
		images = append(images, pod.Spec.Containers[0].Image)
		if len(pod.Status.ContainerStatuses) == 0 || !pod.Status.ContainerStatuses[0].Ready {
			images = append(images, "")
		}
	}
	slices.Sort(images)
	return slices.Compact(images)
}

// awaitImage waits until all of the operator's pods are ready with one accepted image, and returns it.
func (s *suite) awaitImage(t *testing.T, accept func(string) bool) string {
	var images []string
	await(t, 10*time.Minute, func() string {
		images = s.runningImages(t)
		if len(images) != 1 || !accept(images[0]) {
			return fmt.Sprintf("the pods run %q", images)
		}
		return ""
	})
	return images[0]
}
