// Package simulation plays the rest of a large cluster for the native rig: its kubelets, its workload controllers,
// and the agents of all nodes but the first. Start with Cluster.Grow.
package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// PodsPerNode includes the ingress controller. A third of the pods back Services of type LoadBalancer.
	PodsPerNode = 33
	// MaxNodes is what the address plan holds.
	MaxNodes = 5000
	// NodeRange and VIPRange are on one network, 10.10.0.0/16.
	NodeRange = "10.10.64.0/18"
	// VIPRange has the addresses of the Services.
	VIPRange = "10.10.128.0/18"

	replicas          = 10
	nodesPerNamespace = 3
	// These are defaults of Kubernetes.
	endpointsPerSlice = 100
	heartbeatInterval = 5 * time.Minute
)

// Cluster has one Service of type LoadBalancer and 2.2 others for each node. Only API must be set.
type Cluster struct {
	API client.Client
	// Balanced have a Service of type LoadBalancer. The first is an ingress controller with a pod on every node.
	Balanced, Unrelated []*App

	template *corev1.Pod
	nodes    []*node
}

// App is a Service and its pods.
type App struct {
	Namespace, Name string
	// VIP is empty for a Service of type ClusterIP.
	VIP   string
	ports int
	// slices has the pods of each EndpointSlice.
	slices [][]*pod
}

type node struct {
	number int
	// mu guards the other fields and the node's RealServerNode during rollouts.
	mu     sync.Mutex
	pods   []*pod
	lastIP int
}

type pod struct {
	app                *App
	node               *node
	name, ip           string
	uid                types.UID
	ready, terminating bool
}

// NodeName returns the name of a node. Node 0 is real: the caller creates it and runs its agent.
func NodeName(n int) string { return fmt.Sprintf("worker-%04d", n) }

// NodeIP returns the address of a node. That of node 0 is outside NodeRange.
func NodeIP(n int) string {
	if n == 0 {
		return "10.10.0.31"
	}
	return fmt.Sprintf("10.10.%d.%d", 64+n/250, 1+n%250)
}

// PodIP returns an address in a node's /24 for pods. The node itself has the host number 1.
func PodIP(n, host int) string { return fmt.Sprintf("10.%d.%d.%d", 128+n/256, n%256, host) }

// VirtualServer returns the name that the manager gives to the app's VirtualServer.
func (a *App) VirtualServer() types.NamespacedName {
	return types.NamespacedName{Namespace: a.Namespace, Name: a.Name + "-" + strings.ReplaceAll(a.VIP, ".", "-")}
}

// Nodes returns the node of each pod.
func (a *App) Nodes() (nodes []int) {
	for _, p := range slices.Concat(a.slices...) {
		nodes = append(nodes, p.node.number)
	}
	return nodes
}

func (n *node) addPod(app *App) *pod {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lastIP++
	p := &pod{app: app, node: n, uid: uuid.NewUUID(), ip: PodIP(n.number, 1+n.lastIP), ready: true}
	p.name = app.Name + "-5d9c7b8f6d-" + string(p.uid[:8])
	n.pods = append(n.pods, p)
	return p
}

// Grow adds nodes and their workloads until there are size nodes. It must add at least 10.
func (c *Cluster) Grow(ctx context.Context, size int) error {
	before := len(c.nodes)
	if size < before+replicas || size > MaxNodes {
		return fmt.Errorf("the cluster cannot grow from %d to %d nodes: use %d to %d", before, size, before+replicas, MaxNodes)
	}
	if err := c.createTemplate(ctx); err != nil {
		return fmt.Errorf("creating the template of pods: %w", err)
	}
	for n := before / nodesPerNamespace; n < size/nodesPerNamespace; n++ {
		if err := c.API.Create(ctx, &corev1.Namespace{Name: fmt.Sprint("team-", n)}); err != nil {
			return err
		}
	}
	for n := before; n < size; n++ {
		c.nodes = append(c.nodes, &node{number: n})
	}
	changed := c.schedule(c.nodes[before:])
	var writes errgroup.Group
	writes.SetLimit(8)
	for _, n := range c.nodes[before:] {
		writes.Go(func() error { return errors.Join(c.register(ctx, n), c.store(ctx, n.pods...)) })
	}
	for _, app := range changed {
		writes.Go(func() error { return c.expose(ctx, app) })
	}
	return writes.Wait()
}

// schedule fills new nodes with pods, and returns the apps that are new or have grown.
func (c *Cluster) schedule(nodes []*node) (changed []*App) {
	random := rand.New(rand.NewPCG(1, uint64(len(c.nodes))))
	newApp := func() *App {
		number := len(c.Balanced)
		app := &App{Name: fmt.Sprint("app-", number+len(c.Unrelated)), ports: 1}
		app.Namespace = fmt.Sprint("team-", random.IntN(len(c.nodes)/nodesPerNamespace))
		if number < len(c.nodes) {
			app.VIP = fmt.Sprintf("10.10.%d.%d", 128+number/250, 1+number%250)
			c.Balanced = append(c.Balanced, app)
		} else {
			c.Unrelated = append(c.Unrelated, app)
		}
		return app
	}
	if len(c.Balanced) == 0 {
		newApp().ports = 2
	}
	var app *App
	for i := range len(nodes) * (PodsPerNode - 1) {
		if i%replicas == 0 {
			app = newApp()
			app.slices = make([][]*pod, 1)
			changed = append(changed, app)
		}
		// The offset keeps apps from sharing the same ten nodes.
		on := nodes[(i+i/len(nodes))%len(nodes)]
		app.slices[0] = append(app.slices[0], on.addPod(app))
	}
	ingress := c.Balanced[0]
	pods := slices.Concat(ingress.slices...)
	for _, n := range nodes {
		pods = append(pods, n.addPod(ingress))
	}
	ingress.slices = slices.Collect(slices.Chunk(pods, endpointsPerSlice))
	return append(changed, ingress)
}

// Join registers a node without pods, and returns a function that removes it. Its number must be above MaxNodes.
func (c *Cluster) Join(ctx context.Context, number int) (leave func() error, err error) {
	name := metav1.ObjectMeta{Name: NodeName(number)}
	leave = func() error {
		return errors.Join(c.API.Delete(ctx, &corev1.Node{ObjectMeta: name}), c.API.Delete(ctx, &v1alpha1.RealServerNode{ObjectMeta: name}))
	}
	return leave, c.register(ctx, &node{number: number})
}

// Heartbeats updates the status of the nodes in turn until ctx ends, as kubelets do. No program watches their Leases.
func (c *Cluster) Heartbeats(ctx context.Context) {
	const status = `{"status":{"conditions":[{"type":"Ready","lastHeartbeatTime":%q}]}}`
	for n := 1; waiting.For(ctx, heartbeatInterval/time.Duration(len(c.nodes))) == nil; n++ {
		patch := client.RawPatch(types.StrategicMergePatchType, fmt.Appendf(nil, status, time.Now().Format(time.RFC3339)))
		// The API server may be restarting.
		_ = c.API.Status().Patch(ctx, &corev1.Node{Name: NodeName(n % len(c.nodes))}, patch)
	}
}
