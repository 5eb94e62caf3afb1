//go:build rig

package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const apiEndpoint = rigtest.ControlPlaneVIP + ":6443"

// controlPlane is two nodes with their own API servers. No node reaches the rig's first API server, which
// stands for the Service kubernetes, so nothing can depend on kube-proxy.
type controlPlane struct {
	pool
	servers []*rigtest.APIServer
	vs      v1alpha1.VirtualServer
}

func newControlPlane(t *testing.T) *controlPlane {
	t.Helper()
	c := &controlPlane{}
	var chart v1alpha1.DirectorPool
	rigtest.Decode(t, rigtest.ControlPlaneObjects, &chart, &c.vs)
	c.Rig = rigtest.NewEmpty(t, func(spec *v1alpha1.DirectorPoolSpec) {
		*spec = chart.Spec
		spec.Election.Preemption.Delay = new(seconds(12))
	})
	for i := range network.APIReplicas {
		server := &rigtest.APIServer{Node: c.addNode(t, network.Director(i+1)), Replica: i}
		server.Node.Label(t, v1alpha1.LabelControlPlane, "")
		server.Node.Label(t, corev1.LabelNodeExcludeBalancers, "")
		server.Start(t)
		t.Cleanup(func() { server.Kill(t) })
		c.servers = append(c.servers, server)
	}
	stop := keepGuestBusy()
	defer stop()
	for _, node := range c.Directors {
		awaitAPI(t, node.Name, "127.0.0.1:6443")
	}
	return c
}

// keepGuestBusy keeps virtual time from skipping ahead. API servers start in real time, and an idle guest
// would use up a timeout of minutes within seconds.
func keepGuestBusy() (stop func()) {
	var stopped atomic.Bool
	go func() {
		for rigtest.VirtualTime() && !stopped.Load() {
			runtime.Gosched()
		}
	}()
	return func() { stopped.Store(true) }
}

func (c *controlPlane) addNode(t *testing.T, host network.Host) *rigtest.Node {
	t.Helper()
	host.Setup = append(host.Setup, "rule add to "+network.ControlPlane+" prohibit")
	node := c.AddNode(t, host, map[string]string{corev1.LabelOSStable: "linux"})
	node.Director.Flags = []string{"--control-plane=" + apiEndpoint}
	node.Agent.Flags = node.Director.Flags
	node.Manager.Flags = append([]string{"--directors=3", "--director-labels=" + objects.DirectorLabel + "=true"}, node.Director.Flags...)
	c.Directors = append(c.Directors, node)
	return node
}

// install runs the operator on both nodes, without a manager.
func (c *controlPlane) install(t *testing.T) {
	t.Helper()
	c.Create(t, c.vs.DeepCopy())
	for _, node := range c.Directors {
		node.Label(t, objects.DirectorLabel, "true")
		node.Director.Start(t)
		node.Agent.Start(t)
	}
}

// awaitStatus waits for a reason among the VirtualServer's conditions, and for a number of ready servers.
func (c *controlPlane) awaitStatus(t *testing.T, reason string, ready int32) {
	t.Helper()
	rigtest.Eventually(t, 3*time.Minute, func() error {
		var vs v1alpha1.VirtualServer
		err := c.API.Get(t.Context(), client.ObjectKeyFromObject(&c.vs), &vs)
		if !slices.ContainsFunc(vs.Status.Conditions, func(c metav1.Condition) bool { return c.Reason == reason }) || vs.Status.RealServerCounts.Ready != ready {
			return errors.Join(err, fmt.Errorf("want %s and %d ready servers, got %+v", reason, ready, vs.Status))
		}
		return nil
	})
}

// apiClient returns an administrator's client with a connection of its own, and where to find its local address.
func apiClient(t *testing.T, host, endpoint string) (*typedcorev1.CoreV1Client, *atomic.Value) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("https://"+endpoint, network.Kubeconfig("admin"))
	rigtest.Must(t, err)
	local := &atomic.Value{}
	config.ServerName = "localhost"
	config.Dial = func(ctx context.Context, protocol, address string) (net.Conn, error) {
		conn, err := network.Dial(host)(ctx, protocol, address)
		if err == nil {
			local.Store(conn.LocalAddr().String())
			context.AfterFunc(t.Context(), func() { _ = conn.Close() })
		}
		return conn, err
	}
	core, err := typedcorev1.NewForConfig(config)
	rigtest.Must(t, err)
	return core, local
}

func awaitAPI(t *testing.T, host, endpoint string) {
	t.Helper()
	core, _ := apiClient(t, host, endpoint)
	rigtest.Eventually(t, 3*time.Minute, func() error {
		return core.RESTClient().Get().AbsPath("/readyz").Timeout(3 * time.Second).Do(t.Context()).Error()
	})
}

// connectOften opens 10 connections per second until the returned function is called. An API server answers
// plain HTTP with an error, which spares the emulated CPU a TLS handshake. The function returns the time from
// the first to the last attempt that had no answer within 0.9 s.
func connectOften(t *testing.T, endpoint string) (stop func() time.Duration) {
	const interval = 100 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var mu sync.Mutex
	var failed []time.Time
	attempt := func() {
		start := time.Now()
		if !answersHTTP(endpoint) {
			mu.Lock()
			defer mu.Unlock()
			failed = append(failed, start)
		}
	}
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(interval) {
			running.Go(attempt)
		}
	})
	return func() time.Duration {
		cancel()
		running.Wait()
		if len(failed) == 0 {
			return 0
		}
		slices.SortFunc(failed, time.Time.Compare)
		t.Logf("%d connections failed", len(failed))
		return (failed[len(failed)-1].Sub(failed[0]) + interval).Round(interval)
	}
}

func answersHTTP(endpoint string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), load.Timeout)
	defer cancel()
	conn, err := network.Dial(network.Client)(ctx, "tcp", endpoint)
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	_, _ = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
	_, err = conn.Read([]byte{0})
	return err == nil
}

// observe runs an event under load. It returns how long connections failed, and for the address of each of
// six watches whether that still delivers events.
func (c *controlPlane) observe(t *testing.T, endpoint string, event func()) (failing time.Duration, survived map[string]bool) {
	t.Helper()
	marker := &corev1.Secret{Namespace: metav1.NamespaceDefault, Name: fmt.Sprint("marker-", time.Now().Unix())}
	watches := map[string]watch.Interface{}
	for range 6 {
		core, local := apiClient(t, network.Client, endpoint)
		w, err := core.Secrets(marker.Namespace).Watch(t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=" + marker.Name, ResourceVersion: "0"})
		rigtest.Must(t, err)
		watches[fmt.Sprint(local.Load())] = w
	}
	time.Sleep(syncDelay)
	stop := connectOften(t, endpoint)
	event()
	time.Sleep(8 * time.Second)
	failing = stop()

	// The second event shows that the client's acknowledgment has not caused a reset.
	c.Create(t, marker)
	time.Sleep(3 * time.Second)
	rigtest.Must(t, c.API.Delete(t.Context(), marker))
	survived = map[string]bool{}
	for _, w := range watches {
		time.AfterFunc(10*time.Second, w.Stop)
	}
	var mu sync.Mutex
	var reading sync.WaitGroup
	alive := 0
	for address, w := range watches {
		reading.Go(func() {
			works := (<-w.ResultChan()).Type == watch.Added && (<-w.ResultChan()).Type == watch.Deleted
			mu.Lock()
			defer mu.Unlock()
			survived[address] = works
			if works {
				alive++
			}
		})
	}
	reading.Wait()
	t.Logf("connections failed for %s, and %d of %d watches survived", failing, alive, len(watches))
	return failing, survived
}

// startKeepalived holds the VIP on both nodes with 0.1 s advertisements. The first node is the master.
func (c *controlPlane) startKeepalived(t *testing.T) (processes []*network.Process) {
	t.Helper()
	for i, node := range c.Directors {
		file := writeConfig(t, node.Name, "keepalived.conf", fmt.Sprintf(`vrrp_instance api {
			version 3
			interface eth0
			virtual_router_id 51
			priority %d
			advert_int 0.1
			virtual_ipaddress {
				%s
			}
		}`, 254-i, rigtest.ControlPlaneVIP))
		command := rigtest.Debian("keepalived", "-nlGP", "-f", file, "--pid", file+".pid", "--vrrp_pid", file+".vrrp")
		processes = append(processes, rigtest.Start(t, node.Name, command...))
	}
	awaitOutput(t, time.Minute, c.Directors[0].Name, "ip -br address", rigtest.ControlPlaneVIP, true)
	return processes
}

func writeConfig(t *testing.T, host, name, content string) string {
	t.Helper()
	file := filepath.Join(network.StateDir(host), name)
	rigtest.Must(t, os.WriteFile(file, []byte(content+"\n"), 0o600))
	return file
}

func startHAProxy(t *testing.T, host, proxies string) *network.Process {
	t.Helper()
	const common = "global\nmaxconn 200\nnbthread 1\ndefaults\ntimeout connect 300ms\ntimeout client 1h\ntimeout server 1h\n"
	return rigtest.Start(t, host, rigtest.Debian("haproxy", "-db", "-f", writeConfig(t, host, "haproxy.cfg", common+proxies))...)
}
