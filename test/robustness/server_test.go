//go:build rig

package robustness

import (
	"context"
	"net"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// server answers each read on port 80 with its name. It runs in the test's process, so that it
// starts and stops at a known time.
type server struct {
	host, name string
	// addresses each get a UDP socket, so that replies have the right source.
	addresses []string
	stop      context.CancelFunc
}

func startServer(t *testing.T, host, name string, addresses []string) *server {
	s := &server{host: host, name: name, addresses: addresses}
	s.start(t)
	return s
}

func (s *server) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s.stop = cancel
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	rigtest.Must(t, network.Sysctl(s.host, "net.ipv4.ip_nonlocal_bind=1", "net.ipv6.ip_nonlocal_bind=1"))
	rigtest.Must(t, network.Do(s.host, func() error {
		for _, family := range []string{"tcp4", "tcp6"} {
			listener, err := config.Listen(ctx, family, ":80")
			if err != nil {
				return err
			}
			go s.accept(ctx, listener)
		}
		for _, address := range s.addresses {
			conn, err := config.ListenPacket(ctx, "udp", rigtest.HTTP(address))
			if err != nil {
				return err
			}
			go s.answerDatagrams(ctx, conn)
		}
		return nil
	}))
}

func (s *server) accept(ctx context.Context, listener net.Listener) {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go s.answer(ctx, conn)
	}
}

func (s *server) answer(ctx context.Context, conn net.Conn) {
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for {
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return
		}
		_, _ = conn.Write(s.replyTo(conn.RemoteAddr()))
	}
}

func (s *server) answerDatagrams(ctx context.Context, conn net.PacketConn) {
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	for {
		_, from, err := conn.ReadFrom(make([]byte, 1))
		if err != nil {
			return
		}
		_, _ = conn.WriteTo(s.replyTo(from), from)
	}
}

// replyTo returns the client's address if the server has no name.
func (s *server) replyTo(client net.Addr) []byte {
	if s.name != "" {
		return []byte(s.name)
	}
	address, _, _ := net.SplitHostPort(client.String())
	return []byte(address)
}
