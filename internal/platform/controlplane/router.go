package controlplane

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	probeTimeout = 3 * time.Second
	// The endpoint is chosen again after a failed request, and every maxInterval to return to the own server.
	minInterval, maxInterval = time.Second, 30 * time.Second
	// workerDiscoveryInterval is long because a cluster may have thousands of agents.
	workerDiscoveryInterval = 10 * time.Minute
	// maxOthers bounds the time that a search takes.
	maxOthers = 7
)

// AddFlag defines the flag for Options.VIP.
func AddFlag(flags *pflag.FlagSet, vip *netip.AddrPort) {
	flags.TextVar(vip, "control-plane", netip.AddrPort{},
		"`ADDRESS:PORT` of the API server's VIP; if set, the program prefers this node's API server, and then the other nodes'")
}

// Options configure a Router.
type Options struct {
	// VIP has the port of all API servers.
	VIP netip.AddrPort
	// HostIP is the node's address, or empty.
	HostIP string
	// StateDir keeps the other servers for the next process. It may be empty.
	StateDir string
	// Director makes the Router look for other servers as often as on a control plane node.
	Director bool
	Log      *slog.Logger
}

// Router sends requests to the first ready API server among the node's own, the other control plane
// nodes', the configured host and the VIP.
type Router struct {
	options        Options
	probe          func(ctx context.Context, endpoint string) error
	own, fallbacks []string
	current        atomic.Pointer[route]
	failed         wakeup.Signal
	// others belongs to Run.
	others []string
}

// route is an endpoint. Leaving it ends its requests, because a watch on a failed server would hang.
type route struct {
	endpoint string
	onLeave  func(func()) (stop func() bool)
	leave    func()
}

// NewRouter changes a configuration so that all its clients use the Router.
func NewRouter(config *rest.Config, o Options) (*Router, error) {
	configured, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	r := &Router{options: o, probe: NewReadiness(config).probe, failed: wakeup.NewSignal()}
	r.fallbacks = []string{configured.Host, o.VIP.String()}
	r.own = []string{r.endpointAt("127.0.0.1")}
	if o.HostIP != "" {
		r.own = append(r.own, r.endpointAt(o.HostIP))
	}
	if o.StateDir != "" {
		saved, _ := os.ReadFile(r.file()) // A reboot deletes it.
		r.others = strings.Fields(string(saved))
	}
	r.use(r.own[0])
	config.ServerName = cmp.Or(config.ServerName, serverName)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return transport{r, next} })
	return r, nil
}

func (r *Router) file() string { return filepath.Join(r.options.StateDir, "api-servers") }

func (r *Router) endpointAt(host string) string {
	return net.JoinHostPort(host, strconv.Itoa(int(r.options.VIP.Port())))
}

func (r *Router) use(endpoint string) {
	ctx, cancel := context.WithCancel(context.Background())
	onLeave := func(f func()) func() bool { return context.AfterFunc(ctx, f) }
	if previous := r.current.Swap(&route{endpoint, onLeave, cancel}); previous != nil {
		previous.leave()
	}
}

// Choose switches to the first ready server, and reports whether there is one. It must not overlap with Run.
func (r *Router) Choose(ctx context.Context) bool {
	current := r.current.Load().endpoint
	// A working server of another node stays, and the others need no probe.
	others := slices.Clone(r.others)
	// The workers must not all choose the same server.
	rand.Shuffle(len(others), reflect.Swapper(others))
	if i := slices.Index(others, current); i > 0 {
		others[0], others[i] = others[i], others[0]
	}
	order := slices.Concat(r.own, others, r.fallbacks)
	for i, endpoint := range order {
		if !r.ready(ctx, endpoint) {
			continue
		}
		// A switch restarts all watches, so one timeout on an overloaded node is not enough.
		recovered := slices.Contains(order[:i], current) && r.ready(ctx, current)
		if endpoint != current && !recovered {
			r.options.Log.Info("Using another API server", "endpoint", endpoint)
			r.use(endpoint)
		}
		return true
	}
	return false
}

func (r *Router) ready(ctx context.Context, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := r.probe(ctx, endpoint)
	if err != nil {
		r.options.Log.Debug("An API server is not ready", "endpoint", endpoint, "error", err)
	}
	return err == nil
}

// Run keeps the choice current until ctx ends. nodes must use the Router.
func (r *Router) Run(ctx context.Context, nodes client.Reader) {
	var discovered time.Time
	wakeup.Run(ctx, r.failed, minInterval, minInterval+maxInterval, func() {
		if r.Choose(ctx) && r.mustDiscover(time.Since(discovered)) {
			if err := r.discover(ctx, nodes); err == nil {
				discovered = time.Now()
			} else if ctx.Err() == nil {
				r.options.Log.Warn("Failed to record the control plane nodes", "error", err)
			}
		}
	})
}

func (r *Router) mustDiscover(age time.Duration) bool {
	return r.options.Director || slices.Contains(r.own, r.current.Load().endpoint) || age >= workerDiscoveryInterval
}

func (r *Router) discover(ctx context.Context, reader client.Reader) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var nodes corev1.NodeList
	cached := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
	if err := reader.List(ctx, &nodes, client.HasLabels{v1alpha1.LabelControlPlane}, cached); err != nil {
		return err
	}
	var found []string
	for i := range nodes.Items {
		addresses := nodes.Items[i].Status.Addresses
		at := slices.IndexFunc(addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP })
		if at >= 0 && addresses[at].Address != r.options.HostIP && len(found) < maxOthers {
			found = append(found, r.endpointAt(addresses[at].Address))
		}
	}
	if len(found) == 0 || slices.Equal(found, r.others) {
		return nil
	}
	r.others = found
	if r.options.StateDir == "" {
		return nil
	}
	return os.WriteFile(r.file(), []byte(strings.Join(found, "\n")), 0o600)
}
