//go:build rig

package native

import (
	"cmp"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// apiProxy impairs the API server for some directors. Unlike network.ImpairAPI, it needs no kernel module.
type apiProxy struct {
	kubeconfig string
	// delay is in nanoseconds, and applies to requests.
	delay    atomic.Int64
	refusing atomic.Bool
	clients  sync.Map
}

func newAPIProxy(t *testing.T) *apiProxy {
	t.Helper()
	listener, err := network.Listen(t.Context(), "", network.GuestIP+":0")
	rigtest.Must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	config, err := clientcmd.LoadFromFile(network.Kubeconfig("director"))
	rigtest.Must(t, err)
	for _, cluster := range config.Clusters {
		cluster.Server = "https://" + listener.Addr().String()
		cluster.TLSServerName = cmp.Or(cluster.TLSServerName, network.ControlPlane)
	}
	p := &apiProxy{kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	rigtest.Must(t, clientcmd.WriteToFile(*config, p.kubeconfig))
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.relay(client)
		}
	}()
	return p
}

func (p *apiProxy) relay(client net.Conn) {
	p.clients.Store(client, nil)
	defer p.clients.Delete(client)
	defer func() { _ = client.Close() }()
	if p.refusing.Load() {
		return
	}
	server, err := net.Dial("tcp", network.APIServer)
	if err != nil {
		return
	}
	go func() {
		defer func() { _ = server.Close() }()
		buffer := make([]byte, 1<<16)
		for size, err := client.Read(buffer); err == nil; size, err = client.Read(buffer) {
			time.Sleep(time.Duration(p.delay.Load()))
			_, _ = server.Write(buffer[:size])
		}
	}()
	_, _ = io.Copy(client, server)
}

// refuse ends all connections, and new ones until heal is called.
func (p *apiProxy) refuse() {
	p.refusing.Store(true)
	for client := range p.clients.Range {
		_ = client.(net.Conn).Close()
	}
}

func (p *apiProxy) heal() {
	p.refusing.Store(false)
	p.delay.Store(0)
}
