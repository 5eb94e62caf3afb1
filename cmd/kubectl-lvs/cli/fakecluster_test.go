package cli

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// fakeCluster plays the API server, the kubelets, two directors and the agents. It has as many VirtualServers as nodes. The
// first, app-0, has a pod on each node, and each other has one pod. The directors report the pods of node-1 as drained.
type fakeCluster struct {
	// onlySPDY refuses WebSocket.
	onlySPDY bool
	// dead reports whether the kubelet of a pod never responds. It may be nil.
	dead func(pod string) bool
	// delay is the time that an agent needs for a response.
	delay    time.Duration
	logLines int
	// intercept reports whether it has responded in place of a pod's kubelet. It may be nil.
	intercept func(w http.ResponseWriter, resource, pod string) bool

	// answers has the responses to other paths, by pod and path. A nil value stands for an unknown path.
	answers map[[2]string]any
	// beforeAnswer runs when a pod has received a request. It may be nil.
	beforeAnswer func(pod, path string)

	kubeconfig string
	// lists has the objects by resource, and ports the live data by pod.
	lists map[string][]any
	ports map[string][]telemetry.Port

	mu sync.Mutex
	// forwards has the pod of each port forward.
	forwards      []string
	busy, maxBusy int
}

func (c *fakeCluster) start(t testing.TB, nodes int) *fakeCluster {
	c.populate(nodes)
	server := httptest.NewUnstartedServer(c)
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // A command does not wait for its unfinished handshakes.
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	c.kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	config := fmt.Appendf(nil, `{"clusters": [{"name": "c", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}],
		"users": [{"name": "u", "user": {"token": "t"}}],
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": "default"}}], "current-context": "c"}`, server.URL)
	if err := os.WriteFile(c.kubeconfig, config, 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *fakeCluster) populate(nodes int) {
	c.lists, c.ports = map[string][]any{}, map[string][]telemetry.Port{}
	add := func(resource string, object any) { c.lists[resource] = append(c.lists[resource], object) }
	addPod := func(component, node string) {
		add("pods", corev1.Pod{
			Namespace: "lvs-operator-system", Name: component + "-" + node, Labels: map[string]string{"app.kubernetes.io/component": component},
			Spec:   corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "health", ContainerPort: 8081}}}}},
			Status: corev1.PodStatus{Phase: corev1.PodRunning},
		})
	}
	address := func(network byte, n int) netip.Addr {
		return netip.AddrFrom4([4]byte{10, network, byte(n >> 8), byte(n)})
	}
	var table []telemetry.Port
	for n := range nodes {
		vs := v1alpha1.VirtualServer{Namespace: "default", Name: fmt.Sprint("app-", n)}
		vs.Spec.Addresses, vs.Spec.Ports = []v1alpha1.IPAddress{v1alpha1.IPAddress(address(1, n).String())}, []v1alpha1.Port{{Port: 80}}
		add("virtualservers", vs)
		port := cluster.SpecPorts(&vs)[0]
		port.Namespace, port.VirtualServer = vs.Namespace, vs.Name
		table = append(table, port)

		node := v1alpha1.RealServerNode{Name: fmt.Sprint("node-", n)}
		node.Status.Addresses = []string{address(2, n).String() + "/16"}
		for _, i := range slices.Compact([]int{0, n}) {
			node.Status.VirtualServers = append(node.Status.VirtualServers, "default/"+table[i].VirtualServer)
			pod := telemetry.Server{
				Kind: telemetry.RealServer, Address: netip.AddrPortFrom(address(3, n), 80), Pod: "pod-on-" + node.Name, Via: address(2, n), State: "Up",
			}
			if n != 1 {
				pod.Weight = 1
			}
			hop := telemetry.Server{Kind: telemetry.Node, Address: netip.AddrPortFrom(pod.Via, 80), Weight: pod.Weight, Traffic: &telemetry.Traffic{}}
			table[i].Servers = append(table[i].Servers, hop, pod)
			pod.Traffic = &telemetry.Traffic{}
			agent := cluster.Agent + "-" + node.Name
			c.ports[agent] = append(c.ports[agent], telemetry.Port{Target: table[i].Target, Servers: []telemetry.Server{pod}})
		}
		add("realservernodes", node)
		addPod(cluster.Agent, node.Name)
	}
	for _, name := range []string{"lb-1", "lb-2"} {
		add("directors", v1alpha1.Director{Name: name})
		addPod(cluster.Director, name)
		for _, port := range table {
			port.Announced = name == "lb-1"
			c.ports[cluster.Director+"-"+name] = append(c.ports[cluster.Director+"-"+name], port)
		}
	}
}

func (c *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	resource, pod := path.Base(r.URL.Path), path.Base(path.Dir(r.URL.Path))
	node, byNode := strings.CutPrefix(r.URL.Query().Get("fieldSelector"), "spec.nodeName=")
	switch {
	case c.intercept != nil && c.intercept(w, resource, pod):
	case c.dead != nil && (resource == "portforward" || resource == "log") && c.dead(pod):
		<-r.Context().Done()
	case resource == "portforward":
		c.forward(w, r, pod)
	case resource == "log":
		_, _ = io.WriteString(w, strings.Repeat(strings.Repeat("A log line of "+pod+". ", 4)+"\n", c.logLines))
	case r.Method == http.MethodPatch:
		_, _ = io.WriteString(w, `{"apiVersion": "v1", "kind": "Node"}`)
	case byNode:
		fmt.Fprintf(w, `{"items": [{"metadata": {"namespace": "default", "name": "pod-on-%s"}}]}`, node)
	default:
		_ = json.NewEncoder(w).Encode(map[string]any{"items": c.lists[resource]})
	}
}

// failWith responds with an internal error. It returns true, as an intercept that has responded must.
func failWith(w http.ResponseWriter, message string) bool {
	http.Error(w, message, http.StatusInternalServerError)
	return true
}

// forward accepts a port forward with the library that kubelets use.
func (c *fakeCluster) forward(w http.ResponseWriter, r *http.Request, pod string) {
	accept := func(stream httpstream.Stream, replied <-chan struct{}) error {
		if stream.Headers().Get(corev1.StreamType) == corev1.StreamTypeData && stream.Headers().Get(corev1.PortHeader) == "8081" {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.forwards = append(c.forwards, pod)
			go func() { <-replied; c.servePod(stream, pod) }()
		}
		return nil
	}
	switch {
	case r.Method == http.MethodPost:
		if _, err := httpstream.Handshake(r, w, []string{portforward.PortForwardProtocolV1Name}); err == nil {
			spdy.NewResponseUpgrader().UpgradeResponse(w, r, accept)
		}
	case c.onlySPDY:
		http.Error(w, "WebSocket is not supported", http.StatusBadRequest)
	default:
		upgrader := websocket.Upgrader{Subprotocols: []string{"SPDY/3.1+" + portforward.PortForwardProtocolV1Name}}
		if conn, err := upgrader.Upgrade(w, r, nil); err == nil {
			_, _ = spdy.NewServerConnection(portforward.NewTunnelingConnection("server", conn), accept)
		}
	}
}

// servePod responds to requests for ports and probes until the stream ends.
func (c *fakeCluster) servePod(stream io.ReadWriter, pod string) {
	for requests := bufio.NewReader(stream); ; {
		request, err := http.ReadRequest(requests)
		if err != nil {
			return
		}
		if strings.HasPrefix(pod, cluster.Agent) {
			c.addBusy(1)
			time.Sleep(c.delay)
			c.addBusy(-1)
		}
		if c.beforeAnswer != nil {
			c.beforeAnswer(pod, request.URL.Path)
		}
		body := []byte("{}")
		if vip := request.URL.Query().Get("vip"); request.URL.Path == telemetry.PortsPath {
			body, _ = json.Marshal(slices.DeleteFunc(slices.Clone(c.ports[pod]), func(p telemetry.Port) bool { return vip != "" && vip != p.VIP.String() }))
		}
		status := "200 OK"
		if answer, found := c.answers[[2]string{pod, request.URL.Path}]; found {
			if body, _ = json.Marshal(answer); answer == nil {
				status = "404 Not Found"
			}
		}
		fmt.Fprintf(stream, "HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s", status, len(body), body)
	}
}

func (c *fakeCluster) addBusy(change int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy += change
	c.maxBusy = max(c.maxBusy, c.busy)
}

// counts returns the sorted pods of all port forwards, and the highest number of agents that were busy at once.
func (c *fakeCluster) counts() (forwards []string, maxBusy int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(slices.Values(c.forwards)), c.maxBusy
}
