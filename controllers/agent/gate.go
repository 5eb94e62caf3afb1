package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
)

// gateWriter sets the readiness gate of each pod that declares it. A gate opens when the pod has
// all its VIPs, which are assigned whether or not the pod is ready. Use one gateWriter for each
// reconcile, because it caches Services.
type gateWriter struct {
	client client.Client
	live   client.Reader
	now    func() time.Time

	// services holds the Services read so far. One that does not exist is empty.
	services map[types.NamespacedName]*corev1.Service
}

func (g *gateWriter) writeAll(ctx context.Context, in *inputs, desired desiredPods, reports map[types.UID]podstate.Report) (errs error) {
	g.services = map[types.NamespacedName]*corev1.Service{}
	gate := corev1.PodReadinessGate{ConditionType: v1alpha1.PodConditionRealServerReady}
	for i, pod := range in.planPods {
		// A pod's VIPs depend on its address families, so the gate waits for an address.
		if !slices.Contains(in.pods[i].Spec.ReadinessGates, gate) || pod.Finished || pod.Terminating || len(pod.Addresses) == 0 {
			continue
		}
		if err := g.write(ctx, in, &in.pods[i], desired, reports[pod.UID]); err != nil {
			errs = errors.Join(errs, fmt.Errorf("setting the readiness gate of pod %s: %w", pod.Name, err))
		}
	}
	return errs
}

func (g *gateWriter) write(ctx context.Context, in *inputs, pod *corev1.Pod, desired desiredPods, report podstate.Report) error {
	before := gateCondition(pod)
	state := conditions.Gate{
		Existing: before, Wanted: desired[pod.UID].vipAddresses(), Have: report.VIPs, Problem: problemOf(report), OwnStack: report.OwnStack, Now: g.now(),
	}
	if _, selected := desired[pod.UID]; selected {
		state.Selection = conditions.Selected
	}
	after := conditions.PodGate(state)
	// A new pod that no EndpointSlice lists yet seems to need no VIP, which would open its gate too early. Ruling
	// that out needs a request to the API server, so it is done only when the gate is about to open.
	if after.Status == corev1.ConditionTrue && (before == nil || before.Status != corev1.ConditionTrue) {
		service, err := g.pendingService(ctx, in, pod)
		if err != nil {
			return err
		}
		if service != "" {
			after.Status, after.Reason = corev1.ConditionFalse, v1alpha1.ReasonNotPrepared
			after.Message = "waiting for the pod to become an endpoint of Service " + service
			if before != nil {
				after.LastTransitionTime = before.LastTransitionTime
			}
		}
	}
	if before != nil && before.Status == after.Status && before.Reason == after.Reason && before.Message == after.Message {
		return nil
	}
	return applyCondition(ctx, g.client, pod, after)
}

// gateCondition returns the condition of the pod's readiness gate, or nil.
func gateCondition(pod *corev1.Pod) *corev1.PodCondition {
	for i := range pod.Status.Conditions {
		if pod.Status.Conditions[i].Type == v1alpha1.PodConditionRealServerReady {
			return &pod.Status.Conditions[i]
		}
	}
	return nil
}

// pendingService returns a VirtualServer's Service that selects the pod but does not list it as an
// endpoint yet, or "". EndpointSlices lag behind pods, and the gate must not open in between. This
// runs about once for each pod, which is cheaper than watching all Services.
func (g *gateWriter) pendingService(ctx context.Context, in *inputs, pod *corev1.Pod) (string, error) {
	for _, name := range slices.SortedFunc(maps.Keys(in.services()), func(a, b types.NamespacedName) int { return cmp.Compare(a.Name, b.Name) }) {
		isPod := func(e endpointslice.Endpoint) bool { return e.Pod == pod.UID }
		if name.Namespace != pod.Namespace || slices.ContainsFunc(in.endpoints[name], isPod) {
			continue
		}
		if g.services[name] == nil {
			service := &corev1.Service{}
			if err := g.live.Get(ctx, name, service); client.IgnoreNotFound(err) != nil {
				return "", fmt.Errorf("reading Service %s: %w", name, err)
			}
			g.services[name] = service
		}
		if spec := g.services[name].Spec; spec.Type != corev1.ServiceTypeExternalName && len(spec.Selector) > 0 &&
			labels.SelectorFromSet(spec.Selector).Matches(labels.Set(pod.Labels)) {
			return name.Name, nil
		}
	}
	return "", nil
}

// applyCondition writes one condition of a pod, and ignores a deleted pod. The UID makes the API
// server reject the write if another pod has taken the name.
func applyCondition(ctx context.Context, api client.Client, pod *corev1.Pod, condition corev1.PodCondition) error {
	apply := &unstructured.Unstructured{Object: map[string]any{"status": map[string]any{"conditions": []any{map[string]any{
		"type": string(condition.Type), "status": string(condition.Status), "reason": condition.Reason, "message": condition.Message,
		"lastTransitionTime": condition.LastTransitionTime.UTC().Format(time.RFC3339),
	}}}}}
	apply.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Pod"))
	apply.SetNamespace(pod.Namespace)
	apply.SetName(pod.Name)
	apply.SetUID(pod.UID)
	return client.IgnoreNotFound(api.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(apply),
		client.FieldOwner(conditions.RealServerNodeManager), client.ForceOwnership))
}
