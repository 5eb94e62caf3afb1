// Command responder is the real server of tests. It answers HTTP requests and UDP datagrams with
// its name, so that a test can tell which server it reached.
//
// It listens on all addresses, including VIPs that are added later, and replies from the address
// that was requested. It shuts down gracefully: after SIGTERM, /readyz fails while everything else
// works for the grace period. Then it stops accepting connections and exits after the last request.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

func main() {
	hostname, err := os.Hostname()
	if err != nil {
		hostname = "responder"
	}
	flags := pflag.NewFlagSet("responder", pflag.ContinueOnError)
	name := flags.String("name", hostname, "name to answer with")
	tcp := flags.String("tcp", ":80", "HTTP listen address; "+readyPath+" reports readiness")
	udp := flags.String("udp", ":80", "UDP listen address")
	grace := flags.Duration("grace", 0, "how long to keep answering after SIGTERM, while not ready")
	connect := flags.String("connect", "", "address to which to open one TCP connection at the start, which then echoes")
	if err := flags.Parse(os.Args[1:]); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			return
		}
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if *connect != "" {
		go func() {
			fmt.Fprintln(os.Stderr, "responder: the outgoing connection has ended:", call(ctx, *name, *connect))
		}()
	}
	err = run(ctx, *name, *tcp, *udp, *grace)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "responder:", err)
		os.Exit(1)
	}
}

// run serves until the grace period after terminating is canceled.
func run(terminating context.Context, name, tcp, udp string, grace time.Duration) error {
	s, err := listen(terminating, name, tcp, udp)
	if err != nil {
		return err
	}
	stopped, end := context.WithCancel(context.Background())
	defer end()
	defer context.AfterFunc(terminating, func() { time.AfterFunc(grace, end) })()
	return s.serve(terminating, stopped)
}

// call connects once, sends a line with the name and the duration of the handshake in milliseconds, and then echoes.
func call(ctx context.Context, name, address string) error {
	start := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	if _, err = fmt.Fprintln(conn, name, time.Since(start).Milliseconds()); err == nil {
		_, err = io.Copy(conn, conn)
	}
	return errors.Join(err, conn.Close())
}
