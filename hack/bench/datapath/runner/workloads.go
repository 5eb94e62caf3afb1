package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// One thread is both the client and the server, with blocking sockets. The kernel carries a packet
// through all hosts before the sending call returns, so no scheduler runs unless a proxy is involved.

const (
	// messageSize fills the smallest Ethernet frame with a UDP datagram over IPv4.
	messageSize = 18
	// foreignPort is the port of a process on the load balancer's node.
	foreignPort = 8080
)

// endpoints are the sockets of a workload. Except for listen, their methods must run on a thread in
// the client's network namespace.
type endpoints struct {
	domain, kind   int
	to             unix.Sockaddr
	listener       int
	client, server int
}

// listen opens the server's socket of a workload.
func listen(path plan.Path, workload plan.Workload, f plan.Family) (*endpoints, error) {
	host, addr, port := path.Server, plan.VIP(path.VIP, f), plan.Port
	if workload == plan.Foreign {
		host, addr, port = path.Via.Name, plan.Address(path.Via, f), foreignPort
	}
	wildcard := [...]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}[f]
	return listenAt(host, socketAddress(wildcard, port), socketAddress(addr, port), workload)
}

func socketAddress(addr netip.Addr, port int) unix.Sockaddr {
	if addr.Is4() {
		return &unix.SockaddrInet4{Addr: addr.As4(), Port: port}
	}
	return &unix.SockaddrInet6{Addr: addr.As16(), Port: port}
}

// listenAt binds to local, for a client that connects to another address or the same.
func listenAt(host string, local, to unix.Sockaddr, workload plan.Workload) (*endpoints, error) {
	e := &endpoints{domain: unix.AF_INET6, kind: unix.SOCK_STREAM, to: to, listener: -1, client: -1, server: -1}
	if addressOf(to).Is4() {
		e.domain = unix.AF_INET
	}
	if workload.IsUDP() {
		e.kind = unix.SOCK_DGRAM
	}
	return e, network.Do(host, func() (err error) {
		if e.listener, err = e.socket(); err != nil {
			return err
		}
		err = errors.Join(unix.SetsockoptInt(e.listener, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.Bind(e.listener, local))
		if err != nil || e.kind == unix.SOCK_DGRAM {
			return err
		}
		return unix.Listen(e.listener, 1)
	})
}

// socket opens a socket on which a lost packet causes an error.
func (e *endpoints) socket() (int, error) {
	fd, err := unix.Socket(e.domain, e.kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	timeout := &unix.Timeval{Usec: 500_000}
	return fd, errors.Join(
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, timeout), unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, timeout))
}

func (e *endpoints) connect() (err error) {
	if e.client, err = e.socket(); err != nil {
		return err
	}
	if err := uninterrupted(func() error { return unix.Connect(e.client, e.to) }); err != nil || e.kind == unix.SOCK_DGRAM {
		return err
	}
	return uninterrupted(func() (err error) {
		e.server, _, err = unix.Accept(e.listener)
		return err
	})
}

func (e *endpoints) datagram() error { return transfer(e.client, e.listener) }

func (e *endpoints) exchange() error {
	return cmp.Or(transfer(e.client, e.server), transfer(e.server, e.client))
}

// connection waits until each side has received the other's FIN, so that it includes a proxy's work.
func (e *endpoints) connection() error {
	defer closeAll(&e.client, &e.server)
	if err := e.connect(); err != nil {
		return err
	}
	return cmp.Or(e.exchange(),
		unix.Shutdown(e.client, unix.SHUT_WR), receive(e.server, 0), unix.Shutdown(e.server, unix.SHUT_WR), receive(e.client, 0))
}

func (e *endpoints) close() { closeAll(&e.client, &e.server, &e.listener) }

func closeAll(fds ...*int) {
	for _, fd := range fds {
		if *fd >= 0 {
			_ = unix.Close(*fd)
			*fd = -1
		}
	}
}

func transfer(from, to int) error {
	var message [messageSize]byte
	if _, err := unix.Write(from, message[:]); err != nil {
		return err
	}
	return receive(to, messageSize)
}

func receive(fd, want int) error {
	return uninterrupted(func() error {
		var message [messageSize]byte
		n, err := unix.Read(fd, message[:])
		if err == nil && n != want {
			err = fmt.Errorf("received %d bytes, want %d", n, want)
		}
		return err
	})
}

// uninterrupted repeats a call after a signal. The kernel does not restart calls that have a timeout.
func uninterrupted(call func() error) error {
	for {
		if err := call(); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
