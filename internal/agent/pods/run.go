package pods

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// minListInterval is the minimum time between lists of sandboxes.
	minListInterval = 100 * time.Millisecond
	// recordGracePeriod is how long a sandbox must be missing from every list before its state
	// directory is deleted.
	recordGracePeriod = 30 * time.Second
)

// Run manages the pods until ctx ends, and leaves them configured for the next process. It returns
// after all workers have exited.
func (a *Agent) Run(ctx context.Context) {
	changes := a.opts.Runtime.Changes(ctx)
	defer a.waitForWorkers()
	for {
		a.sync(ctx)
		// Changes come in bursts when pods start. The pause lets one list cover several of them.
		if !wakeup.Sleep(ctx, minListInterval) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case _, ok := <-changes:
			if !ok {
				changes = nil
			}
		case <-a.wake:
		case <-time.After(a.opts.Poll):
		}
	}
}

func (a *Agent) waitForWorkers() {
	a.mu.Lock()
	workers := slices.Collect(maps.Values(a.workers))
	a.mu.Unlock()
	for _, w := range workers {
		<-w.done
	}
}

// sync lists the sandboxes and passes each worker its desired state.
func (a *Agent) sync(ctx context.Context) {
	recorded, err := a.recorded()
	if err != nil {
		a.opts.Log.Error("Failed to read the state of the previous process; retrying", "error", err)
	}
	sandboxes, listErr := a.opts.Runtime.Sandboxes(ctx, func(podUID, sandbox string) bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		_, desired := a.pods[podUID]
		return desired || recorded[sandbox] || a.workers[sandbox] != nil
	})
	if ctx.Err() != nil {
		return
	}
	if a.update(ctx, sandboxes, listErr, recorded) {
		a.opts.Changed()
	}
}

// update applies the result of a list. It reports whether Reports or ManagedNamespaces changed.
func (a *Agent) update(ctx context.Context, sandboxes []podnetns.Sandbox, listErr error, recorded map[string]bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	before, errBefore := a.reports(), a.listErr
	activeBefore, adoptedBefore := a.activeWorkers(), a.adopted
	a.listErr = listErr
	if listErr == nil {
		a.listed = true
		fillFromPrevious(a.newest, sandboxes)
		a.newest = podnetns.Newest(sandboxes)
	}
	// Until the first SetDesired, every pod would look as if it needed no VIP. No worker starts before then, so
	// that a new agent does not undo its predecessor's configuration.
	if a.pods != nil {
		if listErr == nil {
			a.sweep(sandboxes, recorded)
			a.startWorkers(ctx, sandboxes, recorded)
			a.adopted = true
		}
		a.distribute(ctx, recorded[hostKey])
	}
	a.logRuntimeChange(errBefore)
	return (errBefore == nil) != (listErr == nil) || activeBefore != a.activeWorkers() || adoptedBefore != a.adopted ||
		!reflect.DeepEqual(before, a.reports())
}

// fillFromPrevious copies the details of sandboxes, which never change, from the previous list. A
// pod that becomes desired again then does not depend on the runtime being available.
func fillFromPrevious(previous map[string]podnetns.Sandbox, sandboxes []podnetns.Sandbox) {
	for i, s := range sandboxes {
		was, found := previous[s.PodUID]
		if found && was.ID == s.ID && hasDetails(was) && !hasDetails(s) {
			sandboxes[i].HostNetwork = was.HostNetwork
			sandboxes[i].OwnStack = was.OwnStack
			sandboxes[i].NetNS = was.NetNS
			sandboxes[i].Addresses, sandboxes[i].Err = was.Addresses, nil
		}
	}
}

// hasDetails reports whether the sandbox's network is known.
func hasDetails(s podnetns.Sandbox) bool { return s.HostNetwork || s.NetNS != "" }

func (a *Agent) logRuntimeChange(before error) {
	switch {
	case a.listErr != nil && before == nil:
		a.opts.Log.Error("The container runtime is unavailable; pods keep their configuration", "err", a.listErr)
	case a.listErr == nil && before != nil:
		a.opts.Log.Info("The container runtime is available again")
	}
}

// recorded returns the keys of the namespaces that have a state directory.
func (a *Agent) recorded() (map[string]bool, error) {
	recorded := map[string]bool{}
	entries, err := os.ReadDir(a.podsDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return recorded, err
	}
	for _, entry := range entries {
		recorded[entry.Name()] = true
	}
	_, err = os.Stat(a.stateDir(hostKey))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return recorded, err
	}
	recorded[hostKey] = err == nil
	return recorded, nil
}

// sweep stops the workers of sandboxes that are not ready, so that nothing keeps their namespaces
// alive. It also deletes the state of sandboxes that no longer exist.
func (a *Agent) sweep(sandboxes []podnetns.Sandbox, recorded map[string]bool) {
	exists, ready := map[string]bool{}, map[string]bool{}
	for _, s := range sandboxes {
		exists[s.ID] = true
		ready[s.ID] = s.Ready
	}
	for key, w := range a.workers {
		if key != hostKey && !ready[key] {
			w.stop()
		}
		if w.exited() {
			delete(a.workers, key)
		}
	}
	for key := range a.missingSince {
		if exists[key] || !recorded[key] {
			delete(a.missingSince, key)
		}
	}
	for key := range recorded {
		if key == hostKey || exists[key] || a.workers[key] != nil {
			continue
		}
		since, missing := a.missingSince[key]
		switch {
		case !missing:
			// The directory has the original settings of the pod's namespace, and cannot be recreated. A single
			// list may be incomplete, so the sandbox must stay missing for a while.
			a.missingSince[key] = time.Now()
		case time.Since(since) >= recordGracePeriod:
			if err := os.RemoveAll(a.stateDir(key)); err != nil {
				a.opts.Log.Error("Failed to delete the state of a removed sandbox", "sandbox", key, "error", err)
			}
		}
	}
}

// startWorkers starts a worker for each sandbox that needs VIPs or has state from a previous
// process.
func (a *Agent) startWorkers(ctx context.Context, sandboxes []podnetns.Sandbox, recorded map[string]bool) {
	for _, s := range sandboxes {
		if !s.Ready || s.Err != nil || s.NetNS == "" || a.workers[s.ID] != nil {
			continue
		}
		vips := a.desiredVIPs(s.ID, s.PodUID)
		if recorded[s.ID] || len(vips) > 0 {
			log := a.opts.Log.With("pod", s.Namespace+"/"+s.Name, "sandbox", s.ID)
			a.start(ctx, s.ID, &worker{podUID: s.PodUID, netns: s.NetNS, log: log}, vips)
		}
	}
}

func (a *Agent) start(ctx context.Context, key string, w *worker, vips []podstate.VIP) {
	w.stateDir = a.stateDir(key)
	w.open = a.opts.OpenHost
	w.slots = a.slots
	w.interval = a.opts.Interval
	w.changed = a.opts.Changed
	w.wake = wakeup.NewSignal()
	w.done = make(chan struct{})
	w.vips.lingering = map[netip.Addr]time.Time{}
	w.setDesired(vips)
	a.workers[key] = w
	ctx, w.cancel = context.WithCancel(ctx)
	go func() {
		defer a.wake.Notify() // The namespace may have become desired again.
		defer close(w.done)
		defer w.cancel()
		w.run(ctx)
	}()
}

// desiredVIPs returns the VIPs for a sandbox with its own namespace. Only the newest sandbox of a
// pod gets VIPs, and only if the pod uses the namespace's network stack.
func (a *Agent) desiredVIPs(sandbox, podUID string) []podstate.VIP {
	pod, desired := a.pods[podUID]
	if newest := a.newest[podUID]; !desired || pod.HostNetwork || newest.ID != sandbox || newest.OwnStack {
		return nil
	}
	return pod.VIPs
}

// distribute passes each worker its desired VIPs. The node's namespace gets those of all
// host-network pods.
func (a *Agent) distribute(ctx context.Context, hostRecorded bool) {
	var vips []podstate.VIP
	for uid, pod := range a.pods {
		s, found := a.newest[uid]
		// An unavailable runtime must not remove VIPs from the node.
		unknown := a.listErr != nil && (!found || !hasDetails(s))
		if pod.HostNetwork && (s.HostNetwork || unknown) {
			vips = append(vips, pod.VIPs...)
		}
	}
	vips = podstate.Union(vips)
	if w := a.workers[hostKey]; w != nil && w.exited() {
		delete(a.workers, hostKey)
	}
	if a.workers[hostKey] == nil && a.listed && (hostRecorded || len(vips) > 0) {
		log := a.opts.Log.With("pod", "(host network)")
		a.start(ctx, hostKey, &worker{log: log}, vips)
	}
	for key, w := range a.workers {
		if key != hostKey {
			w.setDesired(a.desiredVIPs(key, w.podUID))
		} else {
			w.setDesired(vips)
		}
	}
}
