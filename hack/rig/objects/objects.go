// Package objects writes the Node and Pod objects that kubelets and controllers would write in a
// real cluster. The rig has only an API server.
package objects

import (
	"context"
	"errors"
	"fmt"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	// Namespace holds the operator's pods and Leases.
	Namespace = "lvs-operator-system"
	// DirectorLabel has the value "true" on the nodes of the default pool.
	DirectorLabel = "lvs-operator.io/director"
)

// Client is an administrator's client of the rig's API server.
type Client struct{ client.WithWatch }

// Pool returns the default DirectorPool. It allows VIPs from 192.168.11.200 and fd00:11::200.
func Pool() *v1alpha1.DirectorPool {
	return &v1alpha1.DirectorPool{
		Name: "default",
		Spec: v1alpha1.DirectorPoolSpec{
			NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{DirectorLabel: "true"}},
			Allow: []v1alpha1.AllowRule{{
				Addresses:   []v1alpha1.AddressRange{"192.168.11.200-192.168.11.229", "fd00:11::200-fd00:11::220"},
				RealServers: []v1alpha1.AddressRange{"192.168.11.0/24", "fd00:11::/64"},
			}},
		},
	}
}

// AddNode creates a Ready Node. Its DNS name leads the API server to the rig's kubelet endpoints.
func (c Client) AddNode(ctx context.Context, host network.Host, labels map[string]string) error {
	node := &corev1.Node{
		Name: host.Name, Labels: labels,
		Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{
				{Type: corev1.NodeInternalIP, Address: host.InternalIP()},
				{Type: corev1.NodeInternalDNS, Address: "localhost"},
			},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		},
	}
	if err := c.Create(ctx, node); err != nil {
		return fmt.Errorf("creating Node %s: %w", host.Name, err)
	}
	return nil
}

// SetNodeReady sets the status of a Node's Ready condition.
func (c Client) SetNodeReady(ctx context.Context, name string, status corev1.ConditionStatus) error {
	return c.setReady(ctx, &corev1.Node{Name: name}, status)
}

// SetPodReady sets the status of a Pod's Ready condition.
func (c Client) SetPodReady(ctx context.Context, pod *corev1.Pod, status corev1.ConditionStatus) error {
	return c.setReady(ctx, pod.DeepCopy(), status)
}

func (c Client) setReady(ctx context.Context, object client.Object, status corev1.ConditionStatus) error {
	patch := fmt.Appendf(nil, `{"status":{"conditions":[{"type":"Ready","status":%q}]}}`, status)
	return c.Status().Patch(ctx, object, client.RawPatch(types.StrategicMergePatchType, patch))
}

var healthPorts = map[string]int32{"director": 7958, "realserver": 7961, "manager": 7963}

// OperatorPod returns a running host-network pod of one of the operator's components.
func OperatorPod(component string, host network.Host) *corev1.Pod {
	pod := Pod(Namespace, component+"-"+host.Name, host, host.InternalIP())
	pod.Labels = map[string]string{"app.kubernetes.io/name": "lvs-operator", "app.kubernetes.io/component": component}
	pod.Spec.HostNetwork = true
	pod.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "health", ContainerPort: healthPorts[component]}}
	return pod
}

// Pod returns a running pod on a node. It is not Ready until SetPodReady says so.
func Pod(namespace, name string, host network.Host, ip string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: namespace, Name: name,
		Spec:   corev1.PodSpec{NodeName: host.Name, Containers: []corev1.Container{{Name: "main", Image: "none"}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, HostIP: host.InternalIP(), PodIP: ip},
	}
}

// AddPod creates a pod and then writes its status, which the API server drops on creation.
func (c Client) AddPod(ctx context.Context, pod *corev1.Pod) error {
	status := pod.Status
	err := c.Create(ctx, pod)
	if err == nil {
		status.QOSClass = pod.Status.QOSClass
		pod.Status = status
		err = c.Status().Update(ctx, pod)
	}
	if err != nil {
		return fmt.Errorf("creating Pod %s: %w", pod.Name, err)
	}
	return nil
}

// AddDirectors creates a Node in the default pool and a Ready director pod for each host.
func (c Client) AddDirectors(ctx context.Context, hosts ...network.Host) error {
	for _, host := range hosts {
		pod := OperatorPod("director", host)
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		if err := errors.Join(c.AddNode(ctx, host, map[string]string{DirectorLabel: "true"}), c.AddPod(ctx, pod)); err != nil {
			return err
		}
	}
	return nil
}

// DeleteDirectorState deletes the Leases and Directors that earlier directors wrote.
func (c Client) DeleteDirectorState(ctx context.Context) error {
	return errors.Join(
		c.DeleteAllOf(ctx, &coordinationv1.Lease{}, client.InNamespace(Namespace)),
		c.DeleteAllOf(ctx, &v1alpha1.Director{}))
}

// Reset deletes the objects of a scenario: those in the default namespace, those in Namespace, and
// the cluster-scoped ones.
func (c Client) Reset(ctx context.Context) error {
	errs := c.DeleteDirectorState(ctx)
	for _, kind := range []client.Object{&corev1.Node{}, &v1alpha1.DirectorPool{}, &v1alpha1.RealServerNode{}, &v1alpha1.AddressClaim{}} {
		errs = errors.Join(errs, c.DeleteAllOf(ctx, kind))
	}
	for _, namespace := range []string{metav1.NamespaceDefault, Namespace} {
		for _, kind := range []client.Object{
			&v1alpha1.VirtualServer{}, &corev1.Pod{}, &corev1.Service{}, &discoveryv1.EndpointSlice{}, &corev1.Secret{}, &corev1.Event{},
		} {
			errs = errors.Join(errs, c.DeleteAllOf(ctx, kind, client.InNamespace(namespace), client.GracePeriodSeconds(0)))
		}
	}
	return errs
}

// AllowEgress grants egress from all of a pool's addresses to the pods of the rig.
func AllowEgress(spec *v1alpha1.DirectorPoolSpec) {
	spec.Egress = &v1alpha1.PoolEgress{PodNetworks: []v1alpha1.AddressRange{"10.244.0.0/16", "fd00::/64", "fd00:244::/32"}}
	for i := range spec.Allow {
		spec.Allow[i].Egress = v1alpha1.PermissionAllowed
	}
}
