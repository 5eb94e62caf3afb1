//go:build rig

package lifecycle

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// endless is the size of a transfer that lasts for the whole measurement.
const endless = math.MaxInt64

// transfer is the request at the start of a connection.
type transfer struct {
	Upload bool
	Size   int64
}

// linkLoad is both ends of all transfers. The payload repeats the index of the pod's node, so a client knows who sent it.
type linkLoad struct {
	// received counts the payload that the receiving application has read, by the index of the pod's node.
	received []atomic.Int64
	// failed counts the connections that ended with an error.
	failed atomic.Int64
}

func (l *linkLoad) serve(ctx context.Context, p *pod) error {
	listener, err := network.Listen(ctx, p.name, podAddress(""))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go l.respond(conn, byte(p.machine.index))
		}
	}()
	return nil
}

// respond leaves errors to the client, which knows whether it has ended the connection itself.
func (l *linkLoad) respond(conn net.Conn, index byte) {
	defer func() { _ = conn.Close() }()
	var request transfer
	if binary.Read(conn, binary.BigEndian, &request) != nil {
		return
	}
	if request.Upload {
		_ = l.receive(conn, request.Size, func([]byte) byte { return index })
	} else {
		_ = sendPayload(conn, request.Size, index)
	}
}

func sendPayload(conn net.Conn, size int64, fill byte) error {
	payload := bytes.Repeat([]byte{fill}, 32<<10)
	for size > 0 {
		n, err := conn.Write(payload[:min(size, int64(len(payload)))])
		if err != nil {
			return err
		}
		size -= int64(n)
	}
	return nil
}

func (l *linkLoad) receive(conn io.Reader, size int64, indexOf func(payload []byte) byte) error {
	payload := make([]byte, 32<<10)
	for size > 0 {
		n, err := conn.Read(payload)
		if err != nil {
			return err
		}
		l.received[indexOf(payload)].Add(int64(n))
		size -= int64(n)
	}
	return nil
}

// start keeps a number of connections busy until stop is called. New connections use the addresses in turn.
func (l *linkLoad) start(ctx context.Context, request transfer, addresses []string, connections int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	var turn atomic.Int64
	for range connections {
		clients.Go(func() {
			for ctx.Err() == nil {
				err := l.request(ctx, request, addresses[int(turn.Add(1))%len(addresses)])
				if err != nil && ctx.Err() == nil {
					l.failed.Add(1)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

func (l *linkLoad) request(ctx context.Context, request transfer, address string) error {
	conn, err := network.Dial(network.Far)(ctx, "tcp4", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	// A reset discards the unsent data, which would otherwise occupy the links during the next measurement.
	keep := context.AfterFunc(ctx, func() {
		_ = conn.(*net.TCPConn).SetLinger(0)
		_ = conn.Close()
	})
	defer keep()
	if err := binary.Write(conn, binary.BigEndian, request); err != nil {
		return err
	}
	if request.Upload {
		return sendPayload(conn, request.Size, 0)
	}
	return l.receive(conn, request.Size, func(payload []byte) byte { return payload[0] })
}
