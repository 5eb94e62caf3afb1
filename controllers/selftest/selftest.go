// Package selftest tries an installation: it has a Service of type LoadBalancer answered by a pod on each
// node, and asked by a pod on each node.
package selftest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// The arguments by which the pods of the test run this program.
const (
	ArgAnswer = "answer"
	ArgAsk    = "ask"
)

// mostNodes is how many Services can share an address.
const mostNodes = 64

// ErrLost says that not every node was answered by every node.
var ErrLost = errors.New("not every node is answered by every node")

// errClientFailed means that a node was not tested, because its client pod did not run to the end.
var errClientFailed = errors.New("the client pod failed")

// Test is what it takes to try an installation.
type Test struct {
	Client client.WithWatch
	// Pod is the one that the test runs in. What the test makes is deleted with it.
	Pod *corev1.Pod
	Out io.Writer
}

// Run tries the installation and says what it finds. It returns ErrLost if answers got lost, and another
// error if it could not find out until ctx ended.
func (t Test) Run(ctx context.Context) error {
	fmt.Fprintln(t.Out, "Waiting for a pod on each node, and for an address.")
	answering := t.answering()
	defer t.clean(context.WithoutCancel(ctx), answering)
	if err := t.Client.Create(ctx, answering); err != nil {
		return fmt.Errorf("making the pods that answer: %w", err)
	}
	nodes, err := t.nodes(ctx, answering)
	if err != nil {
		return err
	}
	addresses := make([]string, len(nodes))
	for i := range nodes {
		if addresses[i], err = t.address(ctx, i); err != nil {
			return err
		}
	}
	fmt.Fprintf(t.Out, "The address is %s. A pod on each node connects to it: %s.\n", addresses[0], strings.Join(nodes, ", "))
	pods := make([]*corev1.Pod, len(nodes))
	for i, node := range nodes {
		pods[i] = t.asking(node, addresses)
		if err := t.Client.Create(ctx, pods[i]); err != nil {
			return fmt.Errorf("asking from node %s: %w", node, err)
		}
		defer t.remove(context.WithoutCancel(ctx), pods[i])
	}
	missing := map[string][]string{}
	for i, node := range nodes {
		silent, err := t.outcome(ctx, pods[i])
		if err != nil {
			return fmt.Errorf("asking from node %s: %w", node, err)
		}
		for _, address := range silent {
			if at := slices.Index(addresses, address); at >= 0 {
				missing[node] = append(missing[node], nodes[at])
			}
		}
	}
	said := verdict(nodes, missing)
	fmt.Fprint(t.Out, said)
	if said != allAnswer {
		return ErrLost
	}
	return nil
}

// clean deletes the DaemonSet and the Services. Their owner, the test's own pod, stays for its log.
func (t Test) clean(ctx context.Context, answering *appsv1.DaemonSet) {
	t.remove(ctx, answering)
	for node := range mostNodes {
		if !t.remove(ctx, t.service(node)) {
			return
		}
	}
}

// remove deletes an object, and returns false if it did not exist.
func (t Test) remove(ctx context.Context, object client.Object) (existed bool) {
	err := t.Client.Delete(ctx, object)
	if client.IgnoreNotFound(err) != nil {
		fmt.Fprintf(t.Out, "%s stays until the pod %s is deleted: %v\n", object.GetName(), t.Pod.Name, err)
	}
	return !apierrors.IsNotFound(err)
}

const allAnswer = "Pods on every node are answered by pods on every node.\n"

// verdict says which nodes are not answered, or do not answer, by what each asker missed.
func verdict(nodes []string, missing map[string][]string) string {
	said := ""
	for _, node := range nodes {
		if len(missing[node]) == len(nodes) {
			said += fmt.Sprintf("Pods on %s get no answer at all: does its network let them connect to the address?\n", node)
		}
	}
	for _, node := range nodes {
		var askers []string
		for _, asker := range nodes {
			if slices.Contains(missing[asker], node) && len(missing[asker]) < len(nodes) {
				askers = append(askers, asker)
			}
		}
		if len(askers) > 0 {
			said += fmt.Sprintf("Answers of pods on %s get lost on their way to %s: does a firewall, or the port security of the network, "+
				"let %s send from the address?\n", node, strings.Join(askers, ", "), node)
		}
	}
	if said == "" {
		return allAnswer
	}
	return said
}

// nodes waits until each node that pods run on has one that answers, tells these pods apart, and returns the
// nodes in order.
func (t Test) nodes(ctx context.Context, set *appsv1.DaemonSet) ([]string, error) {
	err := await(ctx, t.Client, &appsv1.DaemonSetList{}, set, func(now *appsv1.DaemonSet) (bool, string) {
		status := now.Status
		return status.ObservedGeneration >= now.Generation && status.DesiredNumberScheduled > 0 && status.NumberReady == status.DesiredNumberScheduled,
			fmt.Sprintf("%d of %d pods of the test are ready; kubectl get pods says why", status.NumberReady, status.DesiredNumberScheduled)
	})
	if err != nil {
		return nil, err
	}
	var pods corev1.PodList
	if err := t.Client.List(ctx, &pods, client.InNamespace(set.Namespace), client.MatchingLabels(t.labels())); err != nil {
		return nil, fmt.Errorf("listing the pods of the test: %w", err)
	}
	slices.SortFunc(pods.Items, func(a, b corev1.Pod) int { return cmp.Compare(a.Spec.NodeName, b.Spec.NodeName) })
	if len(pods.Items) > mostNodes {
		fmt.Fprintf(t.Out, "Only the first %d of %d nodes are tested.\n", mostNodes, len(pods.Items))
	}
	var nodes []string
	for i := range pods.Items[:min(len(pods.Items), mostNodes)] {
		before := pods.Items[i].DeepCopy()
		pods.Items[i].Labels[nodeLabel] = strconv.Itoa(i)
		if err := t.Client.Patch(ctx, &pods.Items[i], client.MergeFrom(before)); err != nil {
			return nil, fmt.Errorf("labelling a pod of the test: %w", err)
		}
		nodes = append(nodes, pods.Items[i].Spec.NodeName)
	}
	return nodes, nil
}

// address makes the Service for a node's pod, and waits until it has an address. It returns that with the
// port.
func (t Test) address(ctx context.Context, node int) (string, error) {
	service := t.service(node)
	if err := t.Client.Create(ctx, service); err != nil {
		return "", fmt.Errorf("making a Service: %w", err)
	}
	address := ""
	err := await(ctx, t.Client, &corev1.ServiceList{}, service, func(now *corev1.Service) (bool, string) {
		ready := meta.FindStatusCondition(now.Status.Conditions, v1alpha1.ConditionAddressReady)
		switch {
		case ready == nil:
			return false, "no manager has looked at the Service: is range or services.enabled set?"
		case ready.Status != metav1.ConditionTrue || len(now.Status.LoadBalancer.Ingress) == 0:
			return false, "the Service has no address: " + ready.Message
		}
		address = now.Status.LoadBalancer.Ingress[0].IP
		return true, ""
	})
	return net.JoinHostPort(address, strconv.Itoa(port+node)), err
}

// outcome waits until a client pod has ended, and returns the addresses that did not answer it.
func (t Test) outcome(ctx context.Context, pod *corev1.Pod) ([]string, error) {
	var status corev1.PodStatus
	err := await(ctx, t.Client, &corev1.PodList{}, pod, func(now *corev1.Pod) (bool, string) {
		status = now.Status
		return status.Phase == corev1.PodSucceeded || status.Phase == corev1.PodFailed, "its pod has not ended: " + status.Message
	})
	if err != nil {
		return nil, err
	}
	if len(status.ContainerStatuses) == 0 || status.ContainerStatuses[0].State.Terminated == nil || status.Reason != "" {
		return nil, fmt.Errorf("%w: %s: %s", errClientFailed, status.Reason, status.Message)
	}
	ended := status.ContainerStatuses[0].State.Terminated
	if status.Phase == corev1.PodFailed {
		return nil, fmt.Errorf("%w: exit code %d: %s %s", errClientFailed, ended.ExitCode, ended.Reason, ended.Message)
	}
	return strings.Fields(ended.Message), nil
}

// await watches an object until done, which also says why not yet.
func await[T client.Object](ctx context.Context, api client.WithWatch, list client.ObjectList, object T, done func(T) (bool, string)) error {
	why := "it is not there"
	for {
		events, err := api.Watch(ctx, list, client.InNamespace(object.GetNamespace()), client.MatchingFields{"metadata.name": object.GetName()})
		if err != nil {
			return fmt.Errorf("watching %s: %w; %s", object.GetName(), err, why)
		}
		for event := range events.ResultChan() {
			now, is := event.Object.(T)
			if !is {
				continue
			}
			var ready bool
			if ready, why = done(now); ready {
				events.Stop()
				return nil
			}
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %s", ctx.Err(), why)
		}
	}
}
