// Package podegress runs the agent's part of egress, without the API server. Start with Tracker, which keeps the
// addresses of selected pods in the node's rules. Monitor tests that replies return, and measures the use of ports.
package podegress

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// fastInterval applies while pods start or end. A runtime needs longer to pass an address to another pod and start it.
	fastInterval = 200 * time.Millisecond
	slowInterval = time.Second

	// A new pod can open connections before the agent knows its address. While a selected pod has no known address, the
	// node therefore drops external connections from unknown pod addresses. That rule is called the gate.

	// gateLifetime is how long the gate stays closed after the agent has stopped.
	gateLifetime = 10 * time.Second
	// gateLimit is how long a pod may close the gate while the runtime is unavailable. Other pods then wait for their
	// status, which may in turn wait for a postStart hook that needs the network.
	gateLimit = 30 * time.Second
)

// Runtime is the container runtime. podnetns.Client implements it.
type Runtime interface {
	Sandboxes(ctx context.Context, selected func(podUID, sandbox string) bool) ([]podnetns.Sandbox, error)
}

// Table is the node's nftables table.
type Table interface {
	Set(context.Context, netstate.LastHop) error
}

// Tracker is a Table that adds egress to each desired state. It is safe for concurrent use.
type Tracker struct {
	table   Table
	runtime Runtime
	log     *slog.Logger
	wake    wakeup.Signal

	mu sync.Mutex
	// hop and plan are those of the last Set.
	hop        netstate.LastHop
	plan, next egress.Node
	listed     egress.Runtime
	// written is nil after a failure.
	written *netstate.Egress
	// awaited has the time since which each selected pod lacks an address.
	awaited  map[types.UID]time.Time
	changing bool
	// began is the time of the first Set.
	began time.Time
}

// NewTracker returns a Tracker that queries the runtime only while the node has selected pods.
func NewTracker(table Table, runtime Runtime, log *slog.Logger) *Tracker {
	return &Tracker{table: table, runtime: runtime, log: log, wake: wakeup.NewSignal()}
}

// SetPlan sets the plan for the next Set.
func (t *Tracker) SetPlan(plan egress.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.next = plan
}

// Set implements Table.
func (t *Tracker) Set(ctx context.Context, hop netstate.LastHop) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.plan.Owners) == 0 && len(t.next.Owners) > 0 {
		// The kubelet publishes a pod's address only after its postStart hooks, so the previous agent may have had
		// addresses that the API server lacks. The first write would remove them, so it waits for the container
		// runtime. The wait is short, because the services of the node wait too.
		limited, cancel := context.WithTimeout(ctx, slowInterval)
		defer cancel()
		t.listed = t.list(limited)
	}
	t.hop, t.plan = hop, t.next
	t.wake.Notify()
	return t.write(ctx, t.resolve(time.Now()))
}

// Run follows the runtime until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	for t.wake.Await(ctx) {
		for t.interval() > 0 && ctx.Err() == nil {
			t.update(ctx, t.list(ctx))
			wakeup.Wait(ctx, t.wake, t.interval())
		}
	}
}

// interval is 0 without selected pods.
func (t *Tracker) interval() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case len(t.plan.Owners) == 0:
		return 0
	case t.changing:
		return fastInterval
	default:
		return slowInterval
	}
}

// The agent itself runs in a pod, so the node's runtime has at least one sandbox. An empty list means that the agent has
// reached another runtime, and list does not mark that result as current.
func (t *Tracker) list(ctx context.Context) egress.Runtime {
	sandboxes, err := t.runtime.Sandboxes(ctx, func(string, string) bool { return true })
	listed := egress.Runtime{Current: err == nil && len(sandboxes) > 0}
	for _, s := range sandboxes {
		if s.Ready && !s.HostNetwork {
			name := types.NamespacedName{Namespace: s.Namespace, Name: s.Name}
			listed.Sandboxes = append(listed.Sandboxes, egress.Sandbox{Pod: types.UID(s.PodUID), Name: name, Addresses: s.Addresses})
		}
	}
	return listed
}

func (t *Tracker) update(ctx context.Context, listed egress.Runtime) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// The pods keep running while the runtime is unavailable. Forgetting their addresses would take the VIP from
	// them, so the last list stays in use.
	if !listed.Current {
		listed.Sandboxes = t.listed.Sandboxes
	}
	t.listed = listed
	rules := t.resolve(time.Now())
	if t.written != nil && t.written.Equal(rules) {
		return
	}
	if err := t.write(ctx, rules); err != nil && ctx.Err() == nil {
		t.log.Error("Failed to update the addresses of pods with egress", "error", err)
	}
}

// The caller of each remaining method holds t.mu.

func (t *Tracker) resolve(now time.Time) netstate.Egress {
	resolved := t.plan.Resolve(t.listed)
	awaited, closed := map[types.UID]time.Time{}, false
	for _, pod := range resolved.Awaited {
		awaited[pod] = cmp.Or(t.awaited[pod], now)
		closed = closed || t.listed.Current || now.Sub(awaited[pod]) < gateLimit
	}
	t.awaited, t.changing = awaited, resolved.Changing
	rules := resolved.Rules
	t.began = cmp.Or(t.began, now)
	rules.Incomplete = t.mayMissInheritedPod(now)
	switch {
	case !closed:
		rules.Known = nil
	case t.written != nil && t.written.GateUntil.Sub(now) > gateLifetime*3/4:
		// The gate expires in the kernel, so that a dead agent blocks no pod. Each renewal is a transaction, so
		// the old expiry stays while most of its time is left.
		rules.GateUntil = t.written.GateUntil
	default:
		rules.GateUntil = now.Add(gateLifetime)
	}
	return rules
}

// mayMissInheritedPod reports whether the previous agent may have known the address of a pod that this one still awaits.
func (t *Tracker) mayMissInheritedPod(now time.Time) bool {
	if now.Sub(t.began) >= gateLimit {
		return false
	}
	for pod, since := range t.awaited {
		if since.Equal(t.began) && t.listed.MayLackAddressOf(pod) {
			return true
		}
	}
	return false
}

func (t *Tracker) write(ctx context.Context, rules netstate.Egress) error {
	t.written = nil
	t.hop.Egress = rules
	if err := t.table.Set(ctx, t.hop); err != nil {
		return err
	}
	t.written = &rules
	return nil
}
