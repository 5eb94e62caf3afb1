// Package controlplane lets the operator serve the VIP of the API server that it depends on. A Router finds
// an API server without that VIP, kube-proxy or the network plugin, and Readiness is the health check.
package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"k8s.io/client-go/rest"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// serverName is in the certificate of every API server, unlike its node's address or a VIP.
const serverName = "kubernetes.default.svc"

// Readiness checks the cluster's API servers with the process's credentials, which it sends only to a
// server whose certificate the cluster's authority issued for serverName. It implements health.Checker
// and health.DisconnectNotifier.
type Readiness struct {
	// transport follows no redirects.
	transport    func() (http.RoundTripper, error)
	connect      func(ctx context.Context, network, address string) (net.Conn, error)
	disconnected func(server netip.AddrPort)
}

// NewReadiness returns a Readiness with the credentials and the authority of a configuration.
func NewReadiness(config *rest.Config) *Readiness {
	r := &Readiness{connect: config.Dial, disconnected: func(netip.AddrPort) {}}
	if r.connect == nil {
		r.connect = new(net.Dialer).DialContext
	}
	config = rest.CopyConfig(config)
	config.ServerName = cmp.Or(config.ServerName, serverName)
	config.WrapTransport = nil // A Router would change the server.
	// A timeout must close the connection.
	config.NextProtos = []string{"http/1.1"}
	config.Proxy = http.ProxyURL(nil)
	config.Dial = r.dial
	r.transport = sync.OnceValues(func() (http.RoundTripper, error) {
		if config.Insecure || config.CAFile == "" && len(config.CAData) == 0 {
			return nil, errors.New("the kubeconfig has no certificate authority to verify API servers with")
		}
		return rest.TransportFor(config)
	})
	return r
}

// OnDisconnect implements health.DisconnectNotifier.
func (r *Readiness) OnDisconnect(notify func(server netip.AddrPort)) { r.disconnected = notify }

func (r *Readiness) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := r.connect(ctx, network, address)
	if err != nil {
		return nil, err
	}
	server, _ := netip.ParseAddrPort(address) // Only a Router uses host names, and it needs no notification.
	return keptConn{conn, sync.OnceFunc(func() { r.disconnected(server) })}, nil
}

// keptConn reports its end. The transport reads from an idle connection, and closes it as soon as the server does.
type keptConn struct {
	net.Conn
	closed func()
}

// Close implements net.Conn.
func (c keptConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

// Check implements health.Checker.
func (r *Readiness) Check(ctx context.Context, target health.Target) (health.Feedback, error) {
	return health.Feedback{}, r.probe(ctx, netip.AddrPortFrom(target.Addr, target.Port).String())
}

func (r *Readiness) probe(ctx context.Context, endpoint string) error {
	transport, err := r.transport()
	if err != nil {
		return fmt.Errorf("%w: %w", health.ErrInconclusive, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+endpoint+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Err // The addresses would change the status with every attempt.
	}
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, io.LimitReader(response.Body, 64<<10))
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("/readyz returned status %d", response.StatusCode)
	}
	return errors.Join(err, response.Body.Close())
}
