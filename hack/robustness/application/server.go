// Package application has the server and the clients with which the lifecycle suite compares a Service with its twin.
// Both run in the test's process, with sockets in the namespaces of the rig's hosts. Each answer names its pod.
package application

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// A TCP request is a 32-bit number. Any but these two is the key of a half-closed connection.
const (
	askName = iota
	askTransfer
)

const (
	nameSize = 16
	// transferSize exceeds the initial congestion window, so that a sender needs its acknowledgments.
	transferSize = 64 << 10
)

var (
	payload = make([]byte, transferSize)
	// resumptions has a channel for each half-closed connection, whose client can no longer send a request.
	resumptions sync.Map
)

// Serve answers TCP and UDP in a pod. When ctx ends, it resets the open connections.
func Serve(ctx context.Context, pod string, port int) error {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	address, name := fmt.Sprint(":", port), fmt.Appendf(nil, "%-*s", nameSize, pod)
	return network.Do(pod, func() error {
		for _, family := range []string{"4", "6"} {
			listener, err := config.Listen(ctx, "tcp"+family, address)
			if err != nil {
				return err
			}
			go accept(ctx, listener, name)
			socket, err := config.ListenPacket(ctx, "udp"+family, address)
			if err != nil {
				return err
			}
			go echo(ctx, socket.(*net.UDPConn), name)
		}
		return nil
	})
}

func accept(ctx context.Context, listener net.Listener, name []byte) {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		go answer(ctx, conn.(*net.TCPConn), name)
	}
}

// answer ignores failed writes, which the client reports.
func answer(ctx context.Context, conn *net.TCPConn, name []byte) {
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { abort(conn) })()
	var request uint32
	for binary.Read(conn, binary.BigEndian, &request) == nil {
		resumption, halfClosed := resumptions.LoadAndDelete(request)
		_, _ = conn.Write(name)
		switch {
		case halfClosed:
			<-resumption.(<-chan struct{})
			_, _ = conn.Write(payload[:transferSize/2])
		case request == askTransfer:
			_, _ = io.CopyN(io.Discard, conn, transferSize)
			_, _ = conn.Write(payload)
		}
	}
}

func abort(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}

// echo returns each datagram, with the name in place of its first bytes.
func echo(ctx context.Context, socket *net.UDPConn, name []byte) {
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	_ = socket.SetReadBuffer(1 << 20)
	buffer := make([]byte, 1<<16)
	for n, client, err := socket.ReadFromUDPAddrPort(buffer); err == nil; n, client, err = socket.ReadFromUDPAddrPort(buffer) {
		copy(buffer, name)
		_, _ = socket.WriteToUDPAddrPort(buffer[:n], client)
	}
}
