package pods

import (
	"errors"
	"fmt"
	"os"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
)

// OpenKernel returns an Options.OpenHost for real network namespaces. sysctls is a writable mount
// of the host's /proc/sys/net. It works for all namespaces, because the kernel uses the namespace
// of the thread that opens a file.
func OpenKernel(sysctls string) func(netns, stateDir string) (Host, error) {
	return func(netns, stateDir string) (Host, error) {
		if err := checkNotOwn(netns); err != nil {
			return nil, err
		}
		host, err := kernel.NewRealServer(kernel.Options{NetNS: netns, Sysctls: sysctls, StateDir: stateDir})
		if err != nil {
			return nil, err
		}
		return host, nil
	}
}

// checkNotOwn rejects the path of a pod's namespace if it is in fact this process's namespace.
func checkNotOwn(netns string) error {
	if netns == "" {
		return nil
	}
	own, err := os.Stat("/proc/thread-self/ns/net")
	if err != nil {
		return fmt.Errorf("finding the network namespace of this process: %w", err)
	}
	pods, err := os.Stat(netns)
	if err != nil {
		return fmt.Errorf("finding network namespace %s: %w", netns, err)
	}
	if os.SameFile(own, pods) {
		return errors.New("network namespace " + netns + " is the node's own")
	}
	return nil
}
