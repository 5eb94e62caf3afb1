package application

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// timeout limits each operation. It allows for one retransmission of a SYN.
const timeout = 2500 * time.Millisecond

var serial atomic.Uint32

// nextPort counts source ports, so that no director takes a new connection for an old one. The nodes' own
// programs use higher ones.
func nextPort() int { return 1024 + int(serial.Add(1))%6800 }

// Conn is a client's TCP connection.
type Conn struct {
	// Pod has answered last.
	Pod string

	host, address string
	port          int
	socket        *net.TCPConn
	resume        context.CancelFunc
}

// Connect opens a connection from a host, and sends one request.
func Connect(host, address string) (*Conn, error) {
	c := &Conn{host: host, address: address, port: nextPort(), resume: func() {}}
	return c, c.connect()
}

func (c *Conn) connect() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	socket, err := network.DialFrom(c.host, func() int { return c.port })(ctx, "tcp", c.address)
	if err != nil {
		return err
	}
	c.socket = socket.(*net.TCPConn)
	return c.Request()
}

// Close may also follow a failure.
func (c *Conn) Close() {
	c.resume()
	if c.socket != nil {
		_ = c.socket.Close()
	}
}

// Request exchanges a few bytes.
func (c *Conn) Request() error { return c.ask(askName) }

func (c *Conn) ask(request uint32) error {
	_ = c.socket.SetDeadline(time.Now().Add(timeout))
	if err := binary.Write(c.socket, binary.BigEndian, request); err != nil {
		return err
	}
	name := make([]byte, nameSize)
	if _, err := io.ReadFull(c.socket, name); err != nil {
		return err
	}
	c.Pod = strings.TrimSpace(string(name))
	return nil
}

// Transfer uploads and downloads many full segments.
func (c *Conn) Transfer() error {
	if err := c.ask(askTransfer); err != nil {
		return err
	}
	if _, err := c.socket.Write(payload); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, c.socket, transferSize)
	return err
}

// Reconnect aborts the connection, and opens another from the same port, as an NFS client does. It keeps trying,
// because conntrack holds a connection that its server has reset for 10 s.
func (c *Conn) Reconnect() error {
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(retryInterval) {
		abort(c.socket)
		if err := c.connect(); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// HalfClose sends a request and a FIN. The server delays its response until Finish.
func (c *Conn) HalfClose() error {
	var resumed context.Context
	resumed, c.resume = context.WithCancel(context.Background())
	key := askTransfer + serial.Add(1)
	resumptions.Store(key, resumed.Done())
	if err := c.ask(key); err != nil {
		return err
	}
	return c.socket.CloseWrite()
}

// Finish reads the response of a half-closed connection.
func (c *Conn) Finish() error {
	_ = c.socket.SetDeadline(time.Now().Add(timeout))
	c.resume()
	_, err := io.CopyN(io.Discard, c.socket, transferSize/2)
	return err
}
