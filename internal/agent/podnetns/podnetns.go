// Package podnetns finds the network namespaces of a node's pods through the CRI of containerd or
// CRI-O. All its calls are read-only. Start with Client.Sandboxes.
package podnetns

import (
	"cmp"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// Sandbox is the runtime's environment for a pod, including its network namespace. A pod can have
// several in succession.
type Sandbox struct {
	// ID is safe to use as a file name.
	ID string
	// PodUID, Namespace and Name identify the pod.
	PodUID, Namespace, Name string
	// Attempt counts the pod's sandboxes.
	Attempt uint32
	Created time.Time
	// Ready is false while the sandbox is being torn down.
	Ready bool

	// The remaining fields are set only for ready sandboxes that the caller selected.

	// HostNetwork is set if the sandbox uses the node's network namespace.
	HostNetwork bool
	// NetNS is the path of the network namespace. It is empty with HostNetwork.
	NetNS string
	// OwnStack is set if the pod has its own network stack, as with Kata Containers and gVisor.
	// Changes in NetNS do not reach such a pod.
	OwnStack bool
	// Addresses are the pod's addresses, primary first. Some runtimes omit them with HostNetwork.
	Addresses []netip.Addr
	// Err explains why these details could not be read.
	Err error
}

// Options configures a Client.
type Options struct {
	// Sockets are the paths where the runtime may listen, in order of preference. None
	// has to exist yet.
	Sockets []string
	// NetNS is an optional directory of network namespaces besides DefaultNetNS. Both must be
	// mounted at their host paths, with mount propagation from the host.
	NetNS string
	// Timeout bounds each call. 0 means DefaultTimeout.
	Timeout time.Duration
}

// DefaultNetNS is where runtimes keep network namespaces by default. DefaultTimeout is the default
// of Options.Timeout.
const (
	DefaultNetNS   = "/run/netns"
	DefaultTimeout = 5 * time.Second
)

// Client queries one container runtime. It connects on first use and reconnects as needed. It is
// safe for concurrent use.
type Client struct {
	opts    Options
	dirs    []string // where network namespaces may be
	socket  *socketDialer
	conn    *grpc.ClientConn
	runtime cri.RuntimeServiceClient

	mu    sync.Mutex
	cache map[string]detail // by sandbox ID
}

const (
	maxMessageSize    = 16 << 20 // as in the kubelet
	maxConnectBackoff = 3 * time.Second
)

// New returns a Client without connecting.
func New(opts Options) (*Client, error) {
	if len(opts.Sockets) == 0 || slices.ContainsFunc(opts.Sockets, func(path string) bool { return !filepath.IsAbs(path) }) {
		return nil, fmt.Errorf("the container runtime's sockets %q must be absolute paths", opts.Sockets)
	}
	socket := &socketDialer{candidates: opts.Sockets}
	dirs := []string{DefaultNetNS}
	if opts.NetNS != "" {
		dirs = append(dirs, inRun(filepath.Clean(opts.NetNS)))
	}
	opts.Timeout = cmp.Or(opts.Timeout, DefaultTimeout)
	// By default, gRPC waits up to two minutes between attempts. New pods would get no VIP for that long after the
	// runtime has returned, so the limit is much lower.
	retries := backoff.DefaultConfig
	retries.BaseDelay, retries.MaxDelay = maxConnectBackoff/10, maxConnectBackoff
	conn, err := grpc.NewClient("passthrough:///localhost",
		grpc.WithContextDialer(socket.dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retries, MinConnectTimeout: opts.Timeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageSize)))
	if err != nil {
		return nil, fmt.Errorf("creating a client for the container runtime at %s: %w", socket, err)
	}
	return &Client{opts: opts, dirs: dirs, socket: socket, conn: conn, runtime: cri.NewRuntimeServiceClient(conn), cache: map[string]detail{}}, nil
}

// Close closes the connection. Pending calls fail.
func (c *Client) Close() error { return c.conn.Close() }

// order groups sandboxes by pod, newest first.
func order(a, b Sandbox) int {
	return cmp.Or(cmp.Compare(a.PodUID, b.PodUID), b.Created.Compare(a.Created),
		cmp.Compare(b.Attempt, a.Attempt), cmp.Compare(a.ID, b.ID))
}

// Newest returns the newest ready sandbox of each pod, by pod UID.
func Newest(sandboxes []Sandbox) map[string]Sandbox {
	newest := map[string]Sandbox{}
	for _, s := range slices.SortedFunc(slices.Values(sandboxes), order) {
		if _, found := newest[s.PodUID]; s.Ready && !found {
			newest[s.PodUID] = s
		}
	}
	return newest
}
