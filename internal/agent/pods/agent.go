// Package pods configures the pods of one node as real servers for direct routing. It adds VIPs to
// lo and sets the ARP sysctls in each pod's network namespace, repairs both, and restores the
// namespace when its last VIP expires. It does not use the Kubernetes API. Package
// controllers/agent decides which pods get a VIP, and how long a removed one stays.
//
// Start with Agent. Agent.Run matches the desired pods to the container runtime's sandboxes, and
// runs one worker for each namespace.
package pods

import (
	"cmp"
	"context"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// Runtime lists pod sandboxes. podnetns.Client implements it.
type Runtime interface {
	// Sandboxes lists all sandboxes, with details for those that the function selects.
	Sandboxes(ctx context.Context, selected func(podUID, sandbox string) bool) ([]podnetns.Sandbox, error)
	// Changes signals that the list may have changed. It can miss changes.
	Changes(context.Context) <-chan struct{}
}

// Host is an open network namespace. loopback.RealServer implements it.
type Host interface {
	realserver.Host
	// Close releases the namespace and leaves it configured.
	Close() error
}

// Options configures an Agent.
type Options struct {
	Runtime Runtime
	// OpenHost opens the network namespace at a path. The empty path is the agent's own namespace,
	// which must be the node's. See OpenKernel.
	OpenHost func(netns, stateDir string) (Host, error)
	// StateDir records the original settings. It must survive a restart of the process and be
	// cleared by a reboot.
	StateDir string
	// Interval is the time between checks of a namespace. 0 means DefaultInterval.
	Interval time.Duration
	// Poll is the time between lists of sandboxes when no event arrives. 0 means DefaultPoll.
	Poll time.Duration
	// Changed is called, from any goroutine, after a result of Reports or ManagedNamespaces has
	// changed. It must not block.
	Changed func()
	Log     *slog.Logger
}

// Defaults of Options.
const (
	DefaultInterval = 10 * time.Second
	DefaultPoll     = 3 * time.Second
)

// AdoptedLinger is how long a VIP stays that a previous process added and that is not desired.
const AdoptedLinger = 90 * time.Second

// hostKey stands for the node's namespace in maps that are keyed by sandbox ID.
const hostKey = ""

// Agent configures the pods of a node. It is safe for concurrent use. Call Run only once.
type Agent struct {
	opts  Options
	wake  wakeup.Signal
	slots chan struct{}

	mu           sync.Mutex
	pods         map[string]podstate.Pod     // by UID; nil before the first SetDesired
	listed       bool                        // a list of sandboxes has succeeded
	listErr      error                       // the error of the last list
	adopted      bool                        // workers have been started for the state of a previous process
	newest       map[string]podnetns.Sandbox // by pod UID
	workers      map[string]*worker          // by sandbox ID
	missingSince map[string]time.Time        // by sandbox ID, for recorded sandboxes that are not listed
}

// maxConcurrent limits how many namespaces are entered at once. See limitedHost.
const maxConcurrent = 8

// New returns an Agent, which does nothing until Run is called.
func New(opts Options) *Agent {
	opts.Interval = cmp.Or(opts.Interval, DefaultInterval)
	opts.Poll = cmp.Or(opts.Poll, DefaultPoll)
	return &Agent{
		opts: opts, wake: wakeup.NewSignal(), slots: make(chan struct{}, maxConcurrent),
		workers: map[string]*worker{}, missingSince: map[string]time.Time{},
	}
}

// SetDesired replaces the list of pods that need VIPs, which must have distinct UIDs. The state of
// a previous process is not touched before the first call.
func (a *Agent) SetDesired(pods []podstate.Pod) {
	desired := make(map[string]podstate.Pod, len(pods))
	for _, p := range pods {
		p.VIPs = slices.Clone(p.VIPs)
		desired[p.UID] = p
	}
	a.mu.Lock()
	same := a.pods != nil && reflect.DeepEqual(a.pods, desired)
	a.pods = desired
	a.mu.Unlock()
	if !same {
		a.wake.Notify()
	}
}

// Reports returns the state of each desired pod and of other pods that still have VIPs, sorted by
// UID. It is empty before the first SetDesired. An error means that the container runtime is
// unavailable, and that the reports describe the sandboxes of the last successful list.
func (a *Agent) Reports() ([]podstate.Report, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reports(), a.listErr
}

// ManagedNamespaces counts the network namespaces that have changes to undo. Reports cannot show
// this, because it drops a VIP before its removal. known is false until the agent has adopted the
// state of a previous process.
func (a *Agent) ManagedNamespaces() (namespaces int, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.activeWorkers(), a.adopted
}

func (a *Agent) activeWorkers() (namespaces int) {
	for _, w := range a.workers {
		if w.active() {
			namespaces++
		}
	}
	return namespaces
}

func (a *Agent) reports() []podstate.Report {
	var reports []podstate.Report
	for _, pod := range a.pods {
		reports = append(reports, a.report(pod))
	}
	for uid, s := range a.newest {
		w := a.workers[s.ID]
		if _, desired := a.pods[uid]; desired || w == nil {
			continue
		}
		if found := w.lastOutcome(); len(found.VIPs) > 0 {
			reports = append(reports, podstate.Report{
				UID: uid, Namespace: s.Namespace, Name: s.Name, Sandbox: s.ID,
				PodAddresses: s.Addresses, VIPs: found.VIPs, Complete: true,
			})
		}
	}
	slices.SortFunc(reports, func(x, y podstate.Report) int { return strings.Compare(x.UID, y.UID) })
	return reports
}

// report returns the state of a desired pod.
func (a *Agent) report(pod podstate.Pod) podstate.Report {
	r := podstate.Report{UID: pod.UID, Namespace: pod.Namespace, Name: pod.Name}
	s, found := a.newest[pod.UID]
	switch {
	case !found && a.listed:
		r.Problem = "the container runtime has no ready sandbox for the pod"
	case !found:
		r.Problem = "the container runtime has not been queried yet"
	case s.Err != nil:
		r.Sandbox, r.Problem = s.ID, s.Err.Error()
	case !hasDetails(s):
		r.Sandbox, r.Problem = s.ID, "the container runtime has not been queried yet"
	case s.HostNetwork != pod.HostNetwork:
		r.Sandbox = s.ID
		r.Problem = "the container runtime and the pod's spec disagree about hostNetwork"
	case s.OwnStack:
		r.Sandbox = s.ID
		r.PodAddresses = s.Addresses
		r.OwnStack = true
		r.Problem = "the container runtime gives the pod its own network stack, which cannot get a VIP"
	default:
		r.Sandbox, r.PodAddresses = s.ID, s.Addresses
		if w := a.workers[keyOf(s)]; w != nil {
			outcome := w.lastOutcome()
			r.VIPs, r.Problem = outcome.VIPs, outcome.Problem
			if s.HostNetwork {
				r.PodAddresses = outcome.Addresses
			}
		}
	}
	r.Complete = !slices.ContainsFunc(pod.VIPs, func(v podstate.VIP) bool { return !slices.Contains(r.VIPs, v.Addr) })
	switch {
	case r.Complete:
		r.Problem = ""
	case r.Problem == "":
		r.Problem = "the pod is being prepared"
	}
	return r
}

// keyOf returns the key of a sandbox's network namespace.
func keyOf(s podnetns.Sandbox) string {
	if s.HostNetwork {
		return hostKey
	}
	return s.ID
}

// stateDir returns the directory that records a namespace's original settings.
func (a *Agent) stateDir(key string) string {
	if key == hostKey {
		return filepath.Join(a.opts.StateDir, "host")
	}
	return filepath.Join(a.podsDir(), key)
}

func (a *Agent) podsDir() string { return filepath.Join(a.opts.StateDir, "pods") }
