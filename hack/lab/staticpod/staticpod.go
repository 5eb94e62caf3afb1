// Package staticpod runs the programs of kubeadm's static pods outside the emulated nodes, which are too slow for them.
// The container runs the command stub, which sends its flags and their files to a Launcher, and relays its port to
// the real process. That process lives as long as the container does.
package staticpod

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// Port is where a Launcher listens.
const Port = "7000"

// Request describes a container.
type Request struct {
	Program string
	Args    []string
	// Files holds the content of the files that Args name.
	Files map[string][]byte
}

// HostOf returns the external host that runs the programs of a control plane node. Each node has its own, because
// the programs keep their ports.
func HostOf(node string) (name string, addr netip.Addr) {
	if node == "director1" {
		return "rs1", netip.MustParseAddr("192.168.11.135")
	}
	return "rs2", netip.MustParseAddr("192.168.11.138")
}

// Launcher runs the programs of one node.
type Launcher struct {
	// Dir receives the files.
	Dir string
	// Run runs a program until it exits or ctx ends.
	Run func(ctx context.Context, program string, args []string) error
}

// Serve runs the program that a stub requests, until either of them ends.
func (l Launcher) Serve(ctx context.Context, stub net.Conn) error {
	defer stub.Close()
	var request Request
	if err := json.NewDecoder(stub).Decode(&request); err != nil {
		return err
	}
	var args []string
	for _, arg := range request.Args {
		flag, value, _ := strings.Cut(arg, "=")
		if content, found := request.Files[value]; found {
			file := filepath.Join(l.Dir, request.Program+"-"+filepath.Base(value))
			if err := os.WriteFile(file, content, 0o600); err != nil {
				return err
			}
			arg = flag + "=" + file
		}
		args = append(args, arg)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, stub) // TCP keepalives detect a power cut.
		cancel()
	}()
	return l.Run(ctx, filepath.Base(request.Program), append(args, "--bind-address=0.0.0.0"))
}
