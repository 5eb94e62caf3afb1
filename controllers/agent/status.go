package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
)

// maxPodAddresses limits the addresses that a RealServerNode lists for one pod.
const maxPodAddresses = 8

// reasonCRIAvailable means that the container runtime responds again, or no pod needs it.
//   - Event (RealServerNode)
const reasonCRIAvailable = "CRIAvailable"

// runtimeUnavailable starts the message of CRIUnavailable with the consequence and the remedy.
const runtimeUnavailable = "new pods cannot get VIPs for direct routing; the forwarding method Node still works. " +
	"If the container runtime listens elsewhere, set the chart value realServer.criSocket: "

// statusWriter creates the node's RealServerNode, writes its status and emits its events.
type statusWriter struct {
	client client.Client
	events events.EventRecorder
	node   string
}

func (w statusWriter) write(ctx context.Context, state nodeState) error {
	var node v1alpha1.RealServerNode
	err := w.client.Get(ctx, types.NamespacedName{Name: w.node}, &node)
	if apierrors.IsNotFound(err) {
		err = w.create(ctx, &node)
	}
	if err != nil {
		return fmt.Errorf("getting or creating RealServerNode %s: %w", w.node, err)
	}
	status := state.status(&node)
	if !conditions.RealServerNodeDiffers(&node, status) {
		return nil
	}
	if err := w.apply(ctx, &node, status); err != nil {
		return fmt.Errorf("writing the status of RealServerNode %s: %w", w.node, err)
	}
	w.emitEvents(&node, status.Conditions)
	return nil
}

func (w statusWriter) apply(ctx context.Context, node *v1alpha1.RealServerNode, status v1alpha1.RealServerNodeStatus) error {
	apply, err := conditions.RealServerNodeApply(node, status)
	if err != nil {
		return err
	}
	return w.client.Status().Apply(ctx, client.ApplyConfigurationFromUnstructured(apply),
		client.FieldOwner(conditions.RealServerNodeManager), client.ForceOwnership)
}

// create makes the Node the owner, so that the RealServerNode is garbage collected with it.
func (w statusWriter) create(ctx context.Context, node *v1alpha1.RealServerNode) error {
	var owner corev1.Node
	if err := w.client.Get(ctx, types.NamespacedName{Name: w.node}, &owner); err != nil {
		return fmt.Errorf("reading node %s: %w", w.node, err)
	}
	node.Name, node.Spec.NodeName = w.node, w.node
	node.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: owner.Name, UID: owner.UID}}
	return client.IgnoreAlreadyExists(w.client.Create(ctx, node))
}

// emitEvents reports when a problem of the node begins or ends. NotPrepared is routine for new
// pods, and gets no event.
func (w statusWriter) emitEvents(node *v1alpha1.RealServerNode, updated []metav1.Condition) {
	for _, after := range updated {
		before := cmp.Or(meta.FindStatusCondition(node.Status.Conditions, after.Type), &metav1.Condition{})
		switch {
		case before.Reason == after.Reason:
		case after.Reason == v1alpha1.ReasonCRIUnavailable, after.Type == v1alpha1.ConditionConnectionsTracked && after.Status == metav1.ConditionFalse:
			w.events.Eventf(node, nil, corev1.EventTypeWarning, after.Reason, "Prepare", "%s", after.Message)
		case before.Reason == v1alpha1.ReasonCRIUnavailable:
			w.events.Eventf(node, nil, corev1.EventTypeNormal, reasonCRIAvailable, "Prepare",
				"the container runtime is available again, or no pod needs it")
		case before.Type == v1alpha1.ConditionConnectionsTracked && before.Status == metav1.ConditionFalse:
			w.events.Eventf(node, nil, corev1.EventTypeNormal, after.Reason, "Prepare", "%s", after.Message)
		}
	}
}

// nodeState is the input for a RealServerNode's status.
type nodeState struct {
	desired  desiredPods
	observed observedPods
	// outcome has the fields that do not depend on desired, observed or the previous status.
	outcome conditions.NodeOutcome
	// starting is set during startupGracePeriod.
	starting bool
	// namespacesKnown is false while outcome.Namespaces may miss those of a previous agent.
	namespacesKnown bool
}

// status computes the next status of node. Values that are not known yet keep their previous state.
func (s nodeState) status(node *v1alpha1.RealServerNode) v1alpha1.RealServerNodeStatus {
	outcome, reports := s.outcome, maps.Clone(s.observed.reports)
	outcome.RealServerNode = node
	if counts := node.Status.Counts; !s.namespacesKnown && counts != nil && counts.NetworkNamespaces != nil {
		outcome.Namespaces = int(*counts.NetworkNamespaces)
	}
	if s.observed.runtimeErr != nil {
		outcome.CRI = runtimeUnavailable + s.observed.runtimeErr.Error()
	}
	if s.observed.runtimeErr != nil || s.starting {
		carryOver(reports, node.Status.Pods, s.desired)
	}
	for uid := range s.desired {
		if _, reported := reports[uid]; !reported {
			reports[uid] = podstate.Report{}
		}
	}
	for uid, report := range reports {
		pod := s.desired[uid]
		outcome.Pods = append(outcome.Pods, conditions.PodReport{
			UID:          uid,
			Name:         types.NamespacedName{Namespace: cmp.Or(pod.Namespace, report.Namespace), Name: cmp.Or(pod.Name, report.Name)},
			Sandbox:      report.Sandbox,
			PodAddresses: limitAddresses(pod.podIPs, report.PodAddresses),
			Wanted:       pod.vipAddresses(),
			Have:         report.VIPs,
			Problem:      problemOf(report),
			OwnStack:     report.OwnStack,
		})
	}
	return conditions.RealServerNode(outcome)
}

// carryOver completes reports from the previous status, for pods that the agent has not inspected
// yet. A pod loses no VIP when the agent restarts or the container runtime is unavailable.
func carryOver(reports map[types.UID]podstate.Report, previous []v1alpha1.PreparedPod, desired desiredPods) {
	for _, entry := range previous {
		uid := types.UID(entry.UID)
		report, pod := reports[uid], desired[uid]
		incomplete := slices.ContainsFunc(pod.VIPs, func(vip podstate.VIP) bool { return !slices.Contains(report.VIPs, vip.Addr) })
		if !incomplete || report.OwnStack || report.Sandbox != "" && report.Sandbox != entry.Sandbox {
			continue
		}
		report.Sandbox, report.PodAddresses = entry.Sandbox, parseAddresses(entry.PodAddresses)
		report.VIPs = slices.DeleteFunc(parseAddresses(entry.Addresses), func(vip netip.Addr) bool { return !pod.has(vip) })
		reports[uid] = report
	}
}

func parseAddresses(texts []string) (addrs []netip.Addr) {
	for _, text := range texts {
		if addr, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// problemOf explains why a pod lacks a VIP.
func problemOf(report podstate.Report) string {
	if report.Sandbox == "" {
		return cmp.Or(report.Problem, "the pod's network namespace has not been found yet")
	}
	return cmp.Or(report.Problem, "the pod is being prepared")
}

// limitAddresses returns at most maxPodAddresses of all, starting with those in podIPs. A
// host-network pod has every address of its node.
func limitAddresses(podIPs, all []netip.Addr) []netip.Addr {
	isPodIP := func(addr netip.Addr) bool { return slices.Contains(podIPs, addr) }
	addrs := slices.DeleteFunc(slices.Clone(all), func(addr netip.Addr) bool { return !isPodIP(addr) })
	addrs = append(addrs, slices.DeleteFunc(slices.Clone(all), isPodIP)...)
	return addrs[:min(len(addrs), maxPodAddresses)]
}
