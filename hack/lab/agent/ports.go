package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest/pid1"
	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// signalFallbackInterval is how often idle ports are polled in case a SIGIO was missed. It is long
// because polling is expensive under emulation.
const signalFallbackInterval = 2 * time.Second

// serveCommands serves all ports. It returns only on an error.
func serveCommands() error {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGIO)
	var wakes []chan struct{}
	for i := range node.Ports {
		port, err := openPort(node.PortName(i))
		if err != nil {
			return err
		}
		wake := make(chan struct{}, 1)
		wakes = append(wakes, wake)
		go serve(port, wake)
	}
	tick := time.NewTicker(signalFallbackInterval)
	defer tick.Stop()
	for {
		select {
		case <-signals:
		case <-tick.C:
		}
		for _, wake := range wakes {
			select {
			case wake <- struct{}{}:
			default: // A wake-up is already pending.
			}
		}
	}
}

// openPort opens a port and requests a SIGIO when a caller connects or disconnects. The signal is
// the only option, because poll reports a port without a caller as ready.
func openPort(name string) (*os.File, error) {
	port, err := pid1.OpenPort(context.Background(), name)
	if err != nil {
		return nil, err
	}
	if _, err := unix.FcntlInt(port.Fd(), unix.F_SETOWN, os.Getpid()); err != nil {
		return nil, fmt.Errorf("enabling SIGIO on %s: %w", name, err)
	}
	flags, err := unix.FcntlInt(port.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return nil, fmt.Errorf("enabling SIGIO on %s: %w", name, err)
	}
	if _, err := unix.FcntlInt(port.Fd(), unix.F_SETFL, flags|unix.O_ASYNC); err != nil {
		return nil, fmt.Errorf("enabling SIGIO on %s: %w", name, err)
	}
	return port, nil
}

// serve runs the commands of one port, one caller at a time.
func serve(port *os.File, wake <-chan struct{}) {
	for range wake {
		if err := wire.Serve(&debouncedPort{ReadWriter: port, wake: wake}); err != nil {
			console("port %s: %v", port.Name(), err)
		}
	}
}

const (
	// hangUpGrace is how long EOF must persist before the caller counts as gone.
	hangUpGrace = 500 * time.Millisecond
	// hangUpPollInterval is how often the read is retried during hangUpGrace.
	hangUpPollInterval = 50 * time.Millisecond
)

// debouncedPort ignores a transient EOF. The kernel delivers connection state separately from data,
// and later under load. An EOF may therefore belong to the previous caller while the next one has
// already sent data.
type debouncedPort struct {
	io.ReadWriter
	wake <-chan struct{}
	// called is set once a caller has sent data.
	called bool
}

func (p *debouncedPort) Read(into []byte) (int, error) {
	grace := time.NewTimer(hangUpGrace)
	defer grace.Stop()
	poll := time.NewTicker(hangUpPollInterval)
	defer poll.Stop()
	for {
		n, err := p.ReadWriter.Read(into)
		p.called = p.called || n > 0
		if n > 0 || !p.called || !errors.Is(err, io.EOF) {
			return n, err
		}
		select {
		case <-grace.C:
			return 0, io.EOF
		case <-poll.C:
		case <-p.wake:
		}
	}
}
