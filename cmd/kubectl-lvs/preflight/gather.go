package preflight

import (
	"cmp"
	"context"
	"crypto/x509"
	"net/netip"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/hostport"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Fact is a value from the cluster. Gap is the reason why it could not be read, or empty.
type Fact[T any] struct {
	Value T
	Gap   string
}

// Facts is the input of Evaluate. An object that does not exist is empty.
type Facts struct {
	Version, Operator string
	Namespace         Fact[corev1.Namespace]
	Nodes             Fact[corev1.NodeList]
	Services          Fact[corev1.ServiceList]
	DaemonSets        Fact[appsv1.DaemonSetList]
	KubeProxy         Fact[corev1.ConfigMap]
	Cilium            Fact[map[string]string]
	// CalicoBPF is true if Calico uses its eBPF data plane.
	CalicoBPF    Fact[bool]
	ControlPlane ControlPlane
	Components   Components
	// Now is when the facts were read.
	Now time.Time
	// Pools is empty before the installation.
	Pools v1alpha1.DirectorPoolList
	// PoolsGap affects only the advice, not the checks.
	PoolsGap string
	// Tables and Capacities have the running directors that have responded.
	Tables          []ConnectionTable
	Capacities      map[cluster.Reporter]telemetry.Capacity
	Directors       []v1alpha1.Director
	RealServerNodes []v1alpha1.RealServerNode
	// Overview has the health of the directors and their ports.
	Overview overview.Overview
	// HostPorts conflict with the ports of VIPs.
	HostPorts Fact[[]hostport.Conflict]
	// Installers are the objects with which other tools manage the chart.
	Installers Fact[[]unstructured.Unstructured]
}

// ControlPlane holds the facts about a VIP for the API servers. It is empty if none is known.
type ControlPlane struct {
	VIP netip.Addr
	// Installed is false while the VIP is only planned.
	Installed bool
	// Pods are the operator's own.
	Pods        Fact[corev1.PodList]
	Kubeadm     Fact[corev1.ConfigMap]
	Certificate Fact[*x509.Certificate]
	// ControllerManagers are kubeadm's static pods.
	ControllerManagers corev1.PodList
	Validating         admissionv1.ValidatingWebhookConfigurationList
	Mutating           admissionv1.MutatingWebhookConfigurationList
	// WebhooksGap is why one of the two lists is missing.
	WebhooksGap string
}

// Gather reads the facts. It returns an error only if the API server does not respond.
// planned is the control plane VIP, or the zero Addr to use the installed one.
func Gather(ctx context.Context, c *cluster.Client, planned netip.Addr) (f *Facts, err error) {
	f = &Facts{Operator: c.Operator, Now: time.Now()}
	if f.Version, err = c.ServerVersion(ctx); err != nil {
		return nil, err
	}
	get := func(namespace, name string, into client.Object) error {
		return client.IgnoreNotFound(c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, into))
	}
	f.Namespace.Gap = cluster.Gap(get("", c.Operator, &f.Namespace.Value), "get namespace "+c.Operator)
	f.Nodes.Gap = cluster.Gap(c.List(ctx, &f.Nodes.Value), "list nodes")
	f.Services.Gap = cluster.Gap(c.List(ctx, &f.Services.Value), "list services in all namespaces")
	f.DaemonSets.Gap = cluster.Gap(c.List(ctx, &f.DaemonSets.Value), "list daemonsets in all namespaces")
	f.KubeProxy.Gap = cluster.Gap(get(metav1.NamespaceSystem, "kube-proxy", &f.KubeProxy.Value), "get configmap kube-proxy in namespace kube-system")
	f.Cilium.Value, err = cilium.Settings(ctx, c)
	f.Cilium.Gap = cluster.Gap(err, "get clusterrolebinding cilium and configmap cilium-config")
	var felix unstructured.Unstructured
	felix.SetGroupVersionKind(cluster.FelixConfiguration)
	f.CalicoBPF.Gap = cluster.Gap(get("", "default", &felix), "get felixconfiguration default")
	f.CalicoBPF.Value, _, _ = unstructured.NestedBool(felix.Object, "spec", "bpfEnabled")
	f.PoolsGap = cluster.Gap(client.IgnoreNotFound(c.List(ctx, &f.Pools)), "list directorpools.lvs-operator.io")
	if len(f.Pools.Items) > 0 {
		f.gatherDirectors(ctx, c)
		f.gatherHostPorts(ctx, c)
	}
	f.Components = gatherComponents(ctx, c)
	f.gatherInstallers(ctx, c)
	f.ControlPlane = gatherControlPlane(ctx, c, planned)
	return f, nil
}

func gatherControlPlane(ctx context.Context, c *cluster.Client, planned netip.Addr) (cp ControlPlane) {
	var servers v1alpha1.VirtualServerList
	err := client.IgnoreNotFound(c.List(ctx, &servers, client.InNamespace(c.Operator)))
	cp.VIP, cp.Installed = controlPlaneVIP(servers.Items, planned)
	if !cp.VIP.IsValid() {
		return cp // Most clusters have no such VIP, so a missing permission is not worth a warning.
	}
	cp.Pods.Gap = cluster.Gap(err, "list virtualservers.lvs-operator.io in namespace "+c.Operator)
	if cp.Installed {
		err = c.List(ctx, &cp.Pods.Value, client.InNamespace(c.Operator), client.MatchingLabels{"app.kubernetes.io/name": "lvs-operator"})
		cp.Pods.Gap = cluster.Gap(err, "list pods in namespace "+c.Operator)
	}
	err = c.Get(ctx, client.ObjectKey{Namespace: metav1.NamespaceSystem, Name: "kubeadm-config"}, &cp.Kubeadm.Value)
	cp.Kubeadm.Gap = cluster.Gap(client.IgnoreNotFound(err), "get configmap kubeadm-config in namespace kube-system")
	if len(cp.Kubeadm.Value.Data) > 0 {
		component := client.MatchingLabels{"component": "kube-controller-manager"}
		err = c.List(ctx, &cp.ControllerManagers, client.InNamespace(metav1.NamespaceSystem), component)
		cp.Kubeadm.Gap = cluster.Gap(err, "list pods in namespace kube-system")
	}
	cp.WebhooksGap = cluster.Gap(cmp.Or(c.List(ctx, &cp.Validating), c.List(ctx, &cp.Mutating)), "list webhook configurations")
	cp.Certificate.Value, err = c.ServerCertificate(ctx)
	cp.Certificate.Gap = cluster.Gap(err, "read the API server's certificate")
	return cp
}
