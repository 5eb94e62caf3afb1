// Command stub takes the place of a control plane program in its container: see package staticpod.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/staticpod"
)

var ports = map[string]string{"kube-apiserver": "6443", "kube-controller-manager": "10257", "kube-scheduler": "10259"}

func main() {
	fmt.Fprintln(os.Stderr, "stub:", run())
	os.Exit(1)
}

func run() error {
	request := staticpod.Request{Program: filepath.Base(os.Args[0]), Args: os.Args[1:], Files: map[string][]byte{}}
	for _, arg := range request.Args {
		_, value, _ := strings.Cut(arg, "=")
		if content, err := os.ReadFile(value); err == nil {
			request.Files[value] = content
		}
	}
	node, err := os.Hostname()
	if err != nil {
		return err
	}
	_, host := staticpod.HostOf(node)
	launcher, err := net.Dial("tcp", net.JoinHostPort(host.String(), staticpod.Port))
	if err != nil {
		return err
	}
	if err := json.NewEncoder(launcher).Encode(request); err != nil {
		return err
	}
	port := ports[request.Program]
	listener, err := net.Listen("tcp", ":"+port)
	if err != nil {
		return err
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client, net.JoinHostPort(host.String(), port))
		}
	}()
	_, err = launcher.Read([]byte{0})
	return fmt.Errorf("%s has ended: %w", request.Program, err)
}

func relay(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}
