package pods

import (
	"errors"
	"fmt"
	"os"

	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// OpenKernel returns an Options.OpenHost for real network namespaces. sysctls is a writable mount
// of the host's /proc/sys/net. It works for all namespaces, because the kernel uses the namespace
// of the thread that opens a file.
func OpenKernel(sysctls string) func(path, stateDir string) (Host, error) {
	return func(path, stateDir string) (Host, error) {
		if err := checkNotOwn(path); err != nil {
			return nil, err
		}
		host, err := loopback.NewRealServer(netns.Options{NetNS: path, Sysctls: sysctls, StateDir: stateDir})
		if err != nil {
			return nil, err
		}
		return host, nil
	}
}

// checkNotOwn rejects the path of a pod's namespace if it is in fact this process's namespace.
func checkNotOwn(path string) error {
	if path == "" {
		return nil
	}
	own, err := os.Stat("/proc/thread-self/ns/net")
	if err != nil {
		return fmt.Errorf("finding the network namespace of this process: %w", err)
	}
	pods, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("finding network namespace %s: %w", path, err)
	}
	if os.SameFile(own, pods) {
		return errors.New("network namespace " + path + " is the node's own")
	}
	return nil
}
