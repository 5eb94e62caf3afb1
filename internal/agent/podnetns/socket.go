package podnetns

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
)

// The default sockets of container runtimes.
const (
	// K3sSocket belongs to the containerd that K3s and RKE2 embed.
	K3sSocket        = "/run/k3s/containerd/containerd.sock"
	ContainerdSocket = "/run/containerd/containerd.sock"
	CRIOSocket       = "/run/crio/crio.sock"
)

// DefaultSockets lists the sockets to try when none is configured. K3s comes first, because its
// nodes may also run Docker's containerd, which has no pods.
func DefaultSockets() []string { return []string{K3sSocket, ContainerdSocket, CRIOSocket} }

// socketDialer connects to the first candidate that accepts, and from then on only to
// that one. A restart of the kubelet's runtime must not switch to another runtime,
// whose empty list would look as if all pods were gone.
type socketDialer struct {
	candidates []string
	chosen     atomic.Pointer[string]
}

func (d *socketDialer) paths() []string {
	if chosen := d.chosen.Load(); chosen != nil {
		return []string{*chosen}
	}
	return d.candidates
}

func (d *socketDialer) dial(ctx context.Context, _ string) (net.Conn, error) {
	var failures []string
	for _, path := range d.paths() {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
		if err == nil {
			d.chosen.Store(&path)
			return conn, nil
		}
		failures = append(failures, err.Error())
	}
	return nil, errors.New(strings.Join(failures, "; "))
}

// String names the socket in use, or all candidates before the first connection.
func (d *socketDialer) String() string { return strings.Join(d.paths(), " or ") }
