// Package selftest implements "helm test". It runs a server pod and a client pod on each node, and
// checks that every client reaches every server through a Service of type LoadBalancer. Start with
// Test.Run.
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

// The subcommands of the manager that the test's pods run.
const (
	ArgServer = "answer"
	ArgClient = "ask"
)

// maxNodes is the number of Services that can share an address.
const maxNodes = 64

// ErrLost means that some client pod got no reply from some server pod.
var ErrLost = errors.New("some nodes get no replies from other nodes")

// errClientFailed means that a node was not tested, because its client pod did not run to the end.
var errClientFailed = errors.New("the client pod failed")

// Test checks an installation.
type Test struct {
	Client client.WithWatch
	// Pod is the pod that runs the test. It owns the objects that the test creates.
	Pod *corev1.Pod
	// DefaultMethod is the manager's default forwarding method, or empty.
	DefaultMethod v1alpha1.ForwardingMethod
	Out           io.Writer
}

// Run performs the test and prints the result. It returns ErrLost if replies were lost, and another
// error if the test could not finish.
func (t Test) Run(ctx context.Context) error {
	fmt.Fprintln(t.Out, "Waiting for a server pod on each node, and for an address.")
	servers := t.serverDaemonSet()
	defer t.clean(context.WithoutCancel(ctx), servers)
	if err := t.Client.Create(ctx, servers); err != nil {
		return fmt.Errorf("creating the server pods: %w", err)
	}
	nodes, err := t.nodes(ctx, servers)
	if err != nil {
		return err
	}
	addresses := make([]string, len(nodes))
	for i := range nodes {
		if addresses[i], err = t.address(ctx, i); err != nil {
			return err
		}
	}
	fmt.Fprintf(t.Out, "The address is %s. Connecting to it from a pod on each of these nodes: %s.\n", addresses[0], strings.Join(nodes, ", "))
	pods := make([]*corev1.Pod, len(nodes))
	for i, node := range nodes {
		pods[i] = t.clientPod(node, addresses)
		if err := t.Client.Create(ctx, pods[i]); err != nil {
			return fmt.Errorf("creating the client pod on node %s: %w", node, err)
		}
		defer t.remove(context.WithoutCancel(ctx), pods[i])
	}
	missing := map[string][]string{}
	for i, node := range nodes {
		unanswered, err := t.outcome(ctx, pods[i])
		if err != nil {
			return fmt.Errorf("testing from node %s: %w", node, err)
		}
		for _, address := range unanswered {
			if at := slices.Index(addresses, address); at >= 0 {
				missing[node] = append(missing[node], nodes[at])
			}
		}
	}
	output := diagnose(nodes, missing)
	fmt.Fprint(t.Out, output)
	if output != successMessage {
		return ErrLost
	}
	return nil
}

// clean deletes the DaemonSet and the Services. Their owner, the test's own pod, stays so that its
// log can be read.
func (t Test) clean(ctx context.Context, servers *appsv1.DaemonSet) {
	t.remove(ctx, servers)
	for node := range maxNodes {
		if !t.remove(ctx, t.service(node)) {
			return
		}
	}
}

// remove deletes an object, and returns false if it did not exist.
func (t Test) remove(ctx context.Context, object client.Object) (existed bool) {
	err := t.Client.Delete(ctx, object)
	if client.IgnoreNotFound(err) != nil {
		fmt.Fprintf(t.Out, "Failed to delete %s; it stays until the pod %s is deleted: %v\n", object.GetName(), t.Pod.Name, err)
	}
	return !apierrors.IsNotFound(err)
}

const successMessage = "Pods on every node get replies from pods on every node.\n"

// diagnose explains the result. For each client node, missing lists the server nodes that did not
// answer.
func diagnose(nodes []string, missing map[string][]string) string {
	output := ""
	for _, node := range nodes {
		if len(missing[node]) == len(nodes) {
			output += fmt.Sprintf("Pods on %s get no reply from any node. Check that their network lets them connect to the Service's address.\n", node)
		}
	}
	for _, node := range nodes {
		var clients []string
		for _, from := range nodes {
			if slices.Contains(missing[from], node) && len(missing[from]) < len(nodes) {
				clients = append(clients, from)
			}
		}
		if len(clients) > 0 {
			output += fmt.Sprintf("Replies from pods on %s do not reach %s. Check that no firewall or port security "+
				"keeps %s from sending with the Service's address as the source.\n", node, strings.Join(clients, ", "), node)
		}
	}
	return cmp.Or(output, successMessage)
}

// nodes waits until all server pods are ready, labels each with its index, and returns their nodes
// sorted by name.
func (t Test) nodes(ctx context.Context, set *appsv1.DaemonSet) ([]string, error) {
	err := await(ctx, t.Client, &appsv1.DaemonSetList{}, set, func(current *appsv1.DaemonSet) (bool, string) {
		status := current.Status
		return status.ObservedGeneration >= current.Generation && status.DesiredNumberScheduled > 0 && status.NumberReady == status.DesiredNumberScheduled,
			fmt.Sprintf("%d of %d server pods are ready; see kubectl get pods", status.NumberReady, status.DesiredNumberScheduled)
	})
	if err != nil {
		return nil, err
	}
	var pods corev1.PodList
	if err := t.Client.List(ctx, &pods, client.InNamespace(set.Namespace), client.MatchingLabels(t.labels())); err != nil {
		return nil, fmt.Errorf("listing the server pods: %w", err)
	}
	slices.SortFunc(pods.Items, func(a, b corev1.Pod) int { return cmp.Compare(a.Spec.NodeName, b.Spec.NodeName) })
	if len(pods.Items) > maxNodes {
		fmt.Fprintf(t.Out, "Only the first %d of %d nodes are tested.\n", maxNodes, len(pods.Items))
	}
	var nodes []string
	for i := range pods.Items[:min(len(pods.Items), maxNodes)] {
		before := pods.Items[i].DeepCopy()
		pods.Items[i].Labels[nodeLabel] = strconv.Itoa(i)
		if err := t.Client.Patch(ctx, &pods.Items[i], client.MergeFrom(before)); err != nil {
			return nil, fmt.Errorf("labeling a server pod: %w", err)
		}
		nodes = append(nodes, pods.Items[i].Spec.NodeName)
	}
	return nodes, nil
}

// address creates the Service for one node's server pod, waits for its address, and returns it as
// host:port.
func (t Test) address(ctx context.Context, node int) (string, error) {
	service := t.service(node)
	if err := t.Client.Create(ctx, service); err != nil {
		return "", fmt.Errorf("creating a Service: %w", err)
	}
	address := ""
	err := await(ctx, t.Client, &corev1.ServiceList{}, service, func(current *corev1.Service) (bool, string) {
		ready := meta.FindStatusCondition(current.Status.Conditions, v1alpha1.ConditionAddressReady)
		switch {
		case ready == nil:
			return false, "no manager has processed the Service; check that the chart value range or services.enabled is set"
		case ready.Status != metav1.ConditionTrue || len(current.Status.LoadBalancer.Ingress) == 0:
			return false, "the Service has no address: " + ready.Message
		}
		address = current.Status.LoadBalancer.Ingress[0].IP
		return true, ""
	})
	return net.JoinHostPort(address, strconv.Itoa(port+node)), err
}

// outcome waits until a client pod has ended, and returns the addresses that did not answer it.
func (t Test) outcome(ctx context.Context, pod *corev1.Pod) ([]string, error) {
	var status corev1.PodStatus
	err := await(ctx, t.Client, &corev1.PodList{}, pod, func(current *corev1.Pod) (bool, string) {
		status = current.Status
		return status.Phase == corev1.PodSucceeded || status.Phase == corev1.PodFailed, "the client pod has not finished: " + status.Message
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

// await watches an object until done returns true. Otherwise done returns the reason, which the
// error includes.
func await[T client.Object](ctx context.Context, api client.WithWatch, list client.ObjectList, object T, done func(T) (bool, string)) error {
	why := "the object does not exist"
	for {
		// With an etcd that lacks progress notifications, a watch from the latest version can time out.
		anyVersion := &client.ListOptions{Namespace: object.GetNamespace(), Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		events, err := api.Watch(ctx, list, anyVersion, client.MatchingFields{"metadata.name": object.GetName()})
		if err != nil {
			return fmt.Errorf("watching %s: %w; %s", object.GetName(), err, why)
		}
		for event := range events.ResultChan() {
			current, ok := event.Object.(T)
			// The watch cache may still have an earlier run's object of that name.
			if !ok || current.GetUID() != object.GetUID() {
				continue
			}
			var ready bool
			ready, why = done(current)
			if ready {
				events.Stop()
				return nil
			}
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %s", ctx.Err(), why)
		}
	}
}
