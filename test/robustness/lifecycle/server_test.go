//go:build rig

package lifecycle

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// serve answers each read of a TCP connection with the pod's name, and records datagrams, until ctx ends.
func (c *traffic) serve(ctx context.Context, pod, service string) error {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	address := fmt.Sprint(":", podPort)
	return network.Do(pod, func() error {
		for _, family := range []string{"4", "6"} {
			listener, err := config.Listen(ctx, "tcp"+family, address)
			if err != nil {
				return err
			}
			go accept(ctx, listener, pod)
			socket, err := config.ListenPacket(ctx, "udp"+family, address)
			if err != nil {
				return err
			}
			go c.receive(ctx, socket, service)
		}
		return nil
	})
}

func accept(ctx context.Context, listener net.Listener, pod string) {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		go answer(ctx, conn, pod)
	}
}

// requestReset makes a server abort the connection.
const requestReset = 1

func answer(ctx context.Context, conn net.Conn, pod string) {
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	buffer := make([]byte, 1)
	for _, err := conn.Read(buffer); err == nil; _, err = conn.Read(buffer) {
		if buffer[0] == requestReset {
			_ = conn.(*net.TCPConn).SetLinger(0)
			return
		}
		_, _ = conn.Write([]byte(pod))
	}
}

func (c *traffic) receive(ctx context.Context, socket net.PacketConn, service string) {
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	buffer := make([]byte, 32)
	for n, _, err := socket.ReadFrom(buffer); err == nil; n, _, err = socket.ReadFrom(buffer) {
		if id, err := strconv.Atoi(string(buffer[:n])); err == nil {
			c.arrived(id, service)
		}
	}
}
