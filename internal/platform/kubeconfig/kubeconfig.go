// Package kubeconfig builds the API client configuration of the programs that run on nodes. Its
// only function is Load.
package kubeconfig

import (
	"fmt"
	"net"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// dialTimeout limits a connection attempt. With client-go's default of 30 s, an attempt made during
// an outage would delay the recovery.
const dialTimeout = 5 * time.Second

// Load reads a kubeconfig file or, if path is empty, the pod's service account. Connection attempts
// time out after 5 s.
func Load(path string) (*rest.Config, error) {
	config, err := read(path)
	if err != nil {
		return nil, err
	}
	config.Dial = (&net.Dialer{Timeout: dialTimeout, KeepAlive: dialTimeout}).DialContext
	return config, nil
}

func read(path string) (*rest.Config, error) {
	if path == "" {
		config, err := rest.InClusterConfig()
		if err != nil {
			return nil, fmt.Errorf("loading the in-cluster configuration (outside a pod, set --kubeconfig): %w", err)
		}
		return config, nil
	}
	config, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		return nil, fmt.Errorf("reading --kubeconfig: %w", err)
	}
	return config, nil
}
