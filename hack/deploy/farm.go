package deploy

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// Farm returns a Deployment of responder pods on one node, labeled app=name. The pods have the
// operator's readiness gate, and a rollout deletes a pod only after its replacement is ready.
func Farm(name, node string, replicas int32) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{
		Namespace: "default", Name: name,
		Spec: appsv1.DeploymentSpec{
			Replicas: new(replicas),
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Strategy: appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{
				MaxUnavailable: new(intstr.FromInt32(0)), MaxSurge: new(intstr.FromInt32(1)),
			}},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					NodeSelector:                  map[string]string{corev1.LabelHostname: node},
					TerminationGracePeriodSeconds: new(int64(20)),
					ReadinessGates:                []corev1.PodReadinessGate{{ConditionType: v1alpha1.PodConditionRealServerReady}},
					Containers:                    []corev1.Container{responder()},
				},
			},
		},
	}
}

func responder() corev1.Container {
	return corev1.Container{
		Name: "responder", Image: cluster.ResponderImage, ImagePullPolicy: corev1.PullIfNotPresent,
		// Keep answering until every director has seen the deletion.
		Args: []string{"--grace=5s"},
		// Without a CPU request a pod stalls for many seconds while its node starts other pods.
		Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")}},
		// Probes cost emulated CPU time, so they are frequent only during startup.
		StartupProbe:   probe(1, 60),
		ReadinessProbe: probe(10, 3),
	}
}

func probe(seconds, failures int32) *corev1.Probe {
	return &corev1.Probe{
		HTTPGet:       &corev1.HTTPGetAction{Path: "/readyz", Port: intstr.FromInt32(80)},
		PeriodSeconds: seconds, TimeoutSeconds: 5, FailureThreshold: failures,
	}
}
