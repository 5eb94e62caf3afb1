package virtualserver

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// PlanPod is snapshot.PlanPod.
func PlanPod(pod *corev1.Pod) plan.Pod { return snapshot.PlanPod(pod) }
