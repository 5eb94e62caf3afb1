package preflight

import (
	"cmp"
	"context"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

const (
	nameLabel      = "app.kubernetes.io/name"
	componentLabel = "app.kubernetes.io/component"
)

// Components holds the operator's own workloads. A list that could not be read is empty.
type Components struct {
	DaemonSets  appsv1.DaemonSetList
	Deployments appsv1.DeploymentList
	Pods        Fact[corev1.PodList]
	// Warnings are the events of that type in the operator's namespace. They only add detail to messages.
	Warnings corev1.EventList
	// WorkloadsGap is why DaemonSets or Deployments are missing.
	WorkloadsGap string
}

func gatherComponents(ctx context.Context, c *cluster.Client) (cs Components) {
	namespace, own := client.InNamespace(c.Operator), client.MatchingLabels{nameLabel: "lvs-operator"}
	// The embedded client keeps the managed fields, which are the only record of when a DaemonSet last changed.
	err := cmp.Or(c.Client.List(ctx, &cs.DaemonSets, namespace, own), c.Client.List(ctx, &cs.Deployments, namespace, own))
	cs.WorkloadsGap = cluster.Gap(err, "list daemonsets and deployments in namespace "+c.Operator)
	cs.Pods.Gap = cluster.Gap(c.List(ctx, &cs.Pods.Value, namespace, own), "list pods in namespace "+c.Operator)
	if len(cs.installed()) > 0 {
		_ = c.List(ctx, &cs.Warnings, namespace, client.MatchingFields{"type": corev1.EventTypeWarning})
	}
	return cs
}

func (cs *Components) installer() cluster.Installer { return cluster.InstallerOf(cs.DaemonSets.Items) }

// byInstaller chooses between the wording for chart values and that for plain manifests.
func (f *Facts) byInstaller(withChart, withoutChart string) string {
	if f.Components.installer() == cluster.Manifests {
		return withoutChart
	}
	return withChart
}

// component is the director, the agent or the manager.
type component struct {
	// name is the manual's term, and label is the value of componentLabel.
	name, label string
	// workload is the DaemonSet or the Deployment. It is empty if only the pods could be read.
	workload       metav1.ObjectMeta
	desired, ready int
	// pods excludes those that are terminating or have ended.
	pods []corev1.Pod
	// changed is when the readiness of a pod last changed. While a pod is missing, changes of the workload count too.
	changed time.Time
	// createError is why a Deployment's pods cannot be created. A DaemonSet reports that only in events.
	createError string
}

// installed finds the components by their labels, because their names depend on the release.
func (cs *Components) installed() (found []component) {
	for _, c := range []component{
		{name: "director", label: cluster.Director}, {name: "agent", label: cluster.Agent}, {name: "manager", label: cluster.Manager},
	} {
		c.readWorkload(cs)
		if cs.Pods.Gap == "" {
			c.readPods(cs.Pods.Value.Items)
		}
		if c.workload.Name == "" {
			c.desired = len(c.pods)
		}
		if c.workload.Name != "" || len(c.pods) > 0 {
			found = append(found, c)
		}
	}
	return found
}

func (c *component) readWorkload(cs *Components) {
	for i := range cs.DaemonSets.Items {
		if set := &cs.DaemonSets.Items[i]; set.Labels[componentLabel] == c.label {
			c.workload = set.ObjectMeta
			c.desired, c.ready = int(set.Status.DesiredNumberScheduled), int(set.Status.NumberReady)
		}
	}
	for i := range cs.Deployments.Items {
		deployment := &cs.Deployments.Items[i]
		if deployment.Labels[componentLabel] != c.label {
			continue
		}
		c.workload = deployment.ObjectMeta
		c.desired, c.ready = int(*cmp.Or(deployment.Spec.Replicas, new(int32(1)))), int(deployment.Status.ReadyReplicas)
		for _, condition := range deployment.Status.Conditions {
			if condition.Type == appsv1.DeploymentReplicaFailure && condition.Status == corev1.ConditionTrue {
				c.createError = condition.Message
			}
		}
	}
}

func (c *component) readPods(pods []corev1.Pod) {
	c.ready = 0
	for i := range pods {
		pod := &pods[i]
		if pod.Labels[componentLabel] != c.label {
			continue
		}
		c.changed = latest(c.changed, readinessChanged(pod))
		if pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded {
			continue
		}
		c.pods = append(c.pods, *pod)
		if isReady(pod) {
			c.ready++
		}
	}
	// A rollout deletes a pod before it creates the next one, so a missing pod does not show for how long it was missing.
	if len(c.pods) < c.desired {
		c.changed = latest(c.changed, c.workload.CreationTimestamp.Time)
		for _, entry := range c.workload.ManagedFields {
			c.changed = latest(c.changed, cmp.Or(entry.Time, &metav1.Time{}).Time)
		}
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func podCondition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == kind {
			return condition
		}
	}
	return corev1.PodCondition{}
}

func isReady(pod *corev1.Pod) bool {
	return podCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}

// readinessChanged also counts a pod's creation and its deletion.
func readinessChanged(pod *corev1.Pod) time.Time {
	deleted := cmp.Or(pod.DeletionTimestamp, &metav1.Time{})
	return latest(pod.CreationTimestamp.Time, podCondition(pod, corev1.PodReady).LastTransitionTime.Time, deleted.Time)
}

// lastWarning returns the message of an object's newest warning event, or "".
func (cs *Components) lastWarning(object *metav1.ObjectMeta) (message string) {
	var newest time.Time
	for i := range cs.Warnings.Items {
		event := &cs.Warnings.Items[i]
		at := latest(event.LastTimestamp.Time, event.EventTime.Time)
		if event.InvolvedObject.UID == object.UID && !at.Before(newest) {
			newest, message = at, event.Message
		}
	}
	return message
}
