package rigtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

const (
	// ControlPlaneVIP is the chart value controlPlane.address with which ControlPlaneObjects was rendered.
	ControlPlaneVIP = "192.168.11.100"
	// ControlPlaneObjects is a file with the chart's DirectorPool, and then its VirtualServer.
	ControlPlaneObjects = network.BinDir + "/control-plane.yaml"
	// FloatingSample is config/samples/floating.yaml.
	FloatingSample = network.BinDir + "/floating.yaml"
)

func renderControlPlane(ctx context.Context, tools *toolchain.Toolchain) (string, error) {
	helm, err := tools.Helm(ctx)
	if err != nil {
		return "", err
	}
	text, err := machine.Run(ctx, tools.Root, helm, "template", "lvs-operator", "charts/lvs-operator", "--namespace", objects.Namespace,
		"--kube-version=1.33.0", "--set=controlPlane.address="+ControlPlaneVIP, "-s", "templates/directorpool.yaml", "-s", "templates/control-plane.yaml")
	if err != nil {
		return "", err
	}
	dir, err := tools.Cache.Fill(ctx, "chart/"+cache.Key(text), func(draft string) error {
		return os.WriteFile(filepath.Join(draft, "objects"), []byte(text), 0o644)
	})
	return filepath.Join(dir, "objects"), err
}

// Decode reads the YAML documents of a file, in order.
func Decode(t *testing.T, file string, into ...any) {
	t.Helper()
	text, err := os.ReadFile(file)
	Must(t, err)
	decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("---\n"))))
	for _, object := range into {
		Must(t, decoder.Decode(object))
	}
}

// StopEtcd stops the store of all API servers until the returned function is called or the test ends.
func (r *Rig) StopEtcd(t *testing.T) (start func()) {
	t.Helper()
	Must(t, control(t.Context(), "/etcd/stop"))
	start = sync.OnceFunc(func() {
		Must(t, control(context.Background(), "/etcd/start"))
		Eventually(t, 2*time.Minute, func() error {
			return r.API.Update(context.Background(), &corev1.Namespace{Name: "default"})
		})
	})
	t.Cleanup(start)
	return start
}

// SnapshotEtcd saves the state of etcd. Call the returned function once, during StopAPI.
func (r *Rig) SnapshotEtcd(t *testing.T) (restore func()) {
	t.Helper()
	Must(t, control(t.Context(), "/etcd/save"))
	return func() { Must(t, control(t.Context(), "/etcd/restore")) }
}

// APIServer is a node's own kube-apiserver. The process runs outside the guest, where it is fast enough, and
// port 6443 of the node relays its TCP streams.
type APIServer struct {
	Node *Node
	// Replica is an index of network.APIReplicas.
	Replica int

	cancel  context.CancelFunc
	clients sync.Map
}

// Start starts the server, and does not wait until it is ready. Kill must follow before the test ends.
func (s *APIServer) Start(t *testing.T) {
	t.Helper()
	Must(t, control(t.Context(), fmt.Sprint("/replica/", s.Replica, "/start")))
	var listener *net.TCPListener
	Must(t, network.Do(s.Node.Name, func() (err error) {
		listener, err = net.ListenTCP("tcp", &net.TCPAddr{Port: 6443})
		return err
	}))
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.AcceptTCP(); err == nil; conn, err = listener.AcceptTCP() {
			s.clients.Store(conn.RemoteAddr().String(), nil)
			go s.relay(ctx, conn)
		}
	}()
}

func (s *APIServer) relay(ctx context.Context, client *net.TCPConn) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", network.APIReplicas[s.Replica])
	if err != nil {
		return
	}
	defer server.Close()
	open, closed := context.WithCancel(ctx)
	defer closed()
	for to, from := range map[net.Conn]net.Conn{client: server, server: client} {
		go func() {
			defer closed()
			_, _ = io.Copy(to, from)
		}()
	}
	<-open.Done()
	if ctx.Err() != nil {
		_ = client.SetLinger(0) // A closing socket would keep a dead node's namespace alive.
	}
}

// Kill ends the process and its connections.
func (s *APIServer) Kill(t *testing.T) {
	t.Helper()
	s.cancel()
	Must(t, control(context.Background(), fmt.Sprint("/replica/", s.Replica, "/kill")))
}

// Accepted reports whether the server has had a connection from an address and port.
func (s *APIServer) Accepted(client string) bool {
	_, found := s.clients.Load(client)
	return found
}
