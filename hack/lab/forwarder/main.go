// Command forwarder proxies connections from a listening socket, inherited as file descriptor 3, to
// one address. The lab opens the socket on the host's loopback interface and starts the forwarder
// in a namespace, so the API server is reachable without a lab address on the host.
package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"time"
)

const dialTimeout = 10 * time.Second

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: forwarder HOST:PORT")
		os.Exit(2)
	}
	if err := forward(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "forwarder:", err)
		os.Exit(1)
	}
}

func forward(to string) error {
	listener, err := net.FileListener(os.NewFile(3, "listener"))
	if err != nil {
		return fmt.Errorf("using the inherited socket: %w", err)
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return fmt.Errorf("accepting a connection: %w", err)
		}
		go connect(conn, to)
	}
}

func connect(near net.Conn, to string) {
	defer near.Close()
	far, err := net.DialTimeout("tcp", to, dialTimeout)
	if err != nil {
		return // The client sees a closed connection.
	}
	defer far.Close()
	done := make(chan struct{}, 2)
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		if half, isTCP := to.(*net.TCPConn); isTCP {
			_ = half.CloseWrite()
		}
		done <- struct{}{}
	}
	go pipe(near, far)
	go pipe(far, near)
	<-done
	<-done
}
