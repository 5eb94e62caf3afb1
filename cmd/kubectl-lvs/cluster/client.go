// Package cluster reads a cluster for kubectl lvs, always through the API server and with the
// user's own permissions. Start with Client.State for the API objects, and Client.Ports for the live
// data of directors and agents. Data that is unavailable becomes a gap: a sentence that names the
// missing permission or the unresponsive component.
package cluster

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/kubernetes/scheme"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
)

// defaultRequestTimeout applies without --request-timeout.
const defaultRequestTimeout = 30 * time.Second

// Client is a connection to a cluster. It is safe for concurrent use.
type Client struct {
	client.Client
	Core corev1client.CoreV1Interface
	// Operator is the operator's namespace. It is never discovered by labels, which tenants can set.
	Operator string
	// tunnel sends a request for the host POD:PORT to that pod in the operator's namespace.
	tunnel *http.Transport
	// requests has an element for each running request of requestAll.
	requests chan struct{}
	// minTimeout is --request-timeout, which raises the timeouts for live data.
	minTimeout time.Duration
	// api sends the requests whose TLS state the typed clients would hide.
	api *http.Client
}

// List implements client.Reader. It drops the managed fields and the images of Nodes from each page, because they are
// most of a large cluster's lists. A list with a limit is returned unchanged.
func (c *Client) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	if new(client.ListOptions).ApplyOptions(options).Limit > 0 {
		return c.Client.List(ctx, into, options...)
	}
	return paging.List(ctx, c.Client, into, func(object client.Object) client.Object {
		object.SetManagedFields(nil)
		if node, ok := object.(*corev1.Node); ok {
			node.Status.Images = nil
		}
		return object
	}, options...)
}

// Connect returns a Client without sending a request. The caller must close it.
func Connect(config *rest.Config, operator string) (*Client, error) {
	config = rest.CopyConfig(config)
	config.QPS = -1
	minTimeout := config.Timeout
	if config.Timeout == 0 {
		config.Timeout = defaultRequestTimeout
	}
	httpClient, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, err
	}
	c, types := &Client{Operator: operator, api: httpClient, minTimeout: minTimeout}, runtime.NewScheme()
	if err := errors.Join(scheme.AddToScheme(types), v1alpha1.AddToScheme(types)); err != nil {
		return nil, err
	}
	if c.Client, err = client.New(config, client.Options{HTTPClient: httpClient, Scheme: types, Mapper: mapper()}); err != nil {
		return nil, fmt.Errorf("creating the client: %w", err)
	}
	if c.Core, err = corev1client.NewForConfigAndClient(config, httpClient); err != nil {
		return nil, fmt.Errorf("creating the client: %w", err)
	}
	c.tunnel = &http.Transport{
		DialContext: portForwarder{config, c.Core.RESTClient(), operator, max(dialTimeout, minTimeout)}.dial,
		// MaxConnsPerHost also counts the unfinished attempts to reach a pod.
		MaxConnsPerHost: 4, MaxIdleConns: maxIdleSessions, IdleConnTimeout: time.Minute,
	}
	c.requests = make(chan struct{}, maxConcurrentRequests)
	return c, nil
}

// Close ends the port-forward sessions.
func (c *Client) Close() { c.tunnel.CloseIdleConnections() }

// FelixConfiguration is the kind that holds Calico's settings.
var FelixConfiguration = schema.GroupVersionKind{Group: "crd.projectcalico.org", Version: "v1", Kind: "FelixConfiguration"}

// The kinds with which Argo CD, Flux and K3s install a chart.
var (
	Application     = schema.GroupVersionKind{Group: "argoproj.io", Version: "v1alpha1", Kind: "Application"}
	HelmRelease     = schema.GroupVersionKind{Group: "helm.toolkit.fluxcd.io", Version: "v2", Kind: "HelmRelease"}
	HelmChart       = schema.GroupVersionKind{Group: "helm.cattle.io", Version: "v1", Kind: "HelmChart"}
	HelmChartConfig = HelmChart.GroupVersion().WithKind("HelmChartConfig")
)

// mapper lists the kinds that the plugin uses, which saves the requests of API discovery.
func mapper() meta.RESTMapper {
	m := meta.NewDefaultRESTMapper(nil)
	add := func(scope meta.RESTScope, version schema.GroupVersion, kinds ...string) {
		for _, kind := range kinds {
			m.Add(version.WithKind(kind), scope)
		}
	}
	add(meta.RESTScopeRoot, v1alpha1.GroupVersion, "Director", "DirectorPool", "RealServerNode", "AddressClaim")
	add(meta.RESTScopeRoot, corev1.SchemeGroupVersion, "Node", "Namespace")
	add(meta.RESTScopeRoot, rbacv1.SchemeGroupVersion, "ClusterRoleBinding")
	add(meta.RESTScopeRoot, admissionv1.SchemeGroupVersion, "ValidatingWebhookConfiguration", "MutatingWebhookConfiguration")
	add(meta.RESTScopeNamespace, v1alpha1.GroupVersion, "VirtualServer")
	add(meta.RESTScopeNamespace, corev1.SchemeGroupVersion, "Pod", "Service", "Event", "ConfigMap")
	add(meta.RESTScopeRoot, FelixConfiguration.GroupVersion(), FelixConfiguration.Kind)
	add(meta.RESTScopeNamespace, networkingv1.SchemeGroupVersion, "NetworkPolicy")
	add(meta.RESTScopeNamespace, appsv1.SchemeGroupVersion, "DaemonSet", "Deployment")
	add(meta.RESTScopeNamespace, coordinationv1.SchemeGroupVersion, "Lease")
	add(meta.RESTScopeNamespace, discoveryv1.SchemeGroupVersion, "EndpointSlice")
	for _, kind := range []schema.GroupVersionKind{Application, HelmRelease, HelmChart, HelmChartConfig} {
		m.Add(kind, meta.RESTScopeNamespace)
	}
	return m
}

// ServerCertificate returns the certificate that the kubeconfig's server presents.
func (c *Client) ServerCertificate(ctx context.Context) (*x509.Certificate, error) {
	url := c.Core.RESTClient().Get().AbsPath("/version").URL()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url.String(), http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := c.api.Do(request)
	if err != nil {
		return nil, err
	}
	_ = response.Body.Close() // Only the handshake matters.
	if response.TLS == nil {
		return nil, errors.New("the connection does not use TLS")
	}
	return response.TLS.PeerCertificates[0], nil
}

// ServerVersion returns the API server's version, such as "v1.33.4".
func (c *Client) ServerVersion(ctx context.Context) (string, error) {
	var info version.Info
	body, err := c.Core.RESTClient().Get().AbsPath("/version").DoRaw(ctx)
	if err == nil {
		err = json.Unmarshal(body, &info)
	}
	return info.GitVersion, err
}
