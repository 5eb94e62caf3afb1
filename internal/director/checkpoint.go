package director

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// saveEvery bounds how often the checkpoint is written.
const saveEvery = 200 * time.Millisecond

// keeper keeps the checkpoint of the pool that the director serves.
type keeper struct {
	dir      string
	snapshot func() checkpoint.Checkpoint
	log      *slog.Logger

	mu     sync.Mutex
	writer *checkpoint.Writer
}

// folder is where the checkpoints are: one for each pool, of which a director
// has one at a time. The state directory itself is also others'.
func (k *keeper) folder() string { return filepath.Join(k.dir, "pools") }

// open makes the keeper keep the checkpoint of a pool from now on. What it kept
// before has to be closed.
func (k *keeper) open(pool string) {
	if err := os.MkdirAll(k.folder(), 0o700); err != nil {
		k.log.Error("Making the folder of checkpoints", "error", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.writer != nil {
		return
	}
	k.writer = checkpoint.NewWriter(checkpoint.Path(k.folder(), pool), saveEvery, k.snapshot, func(err error) {
		k.log.Error("Writing the checkpoint", "error", err)
	})
}

// changed has the checkpoint written. It waits for nothing.
func (k *keeper) changed() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.writer != nil {
		k.writer.Changed()
	}
}

// close writes what is not written yet.
func (k *keeper) close() {
	k.mu.Lock()
	writer := k.writer
	k.writer = nil
	k.mu.Unlock()
	if writer != nil {
		// The writer has told of its errors already. It takes a last snapshot, so
		// nothing may be locked here.
		_ = writer.Close()
	}
}

// remove closes the checkpoint and takes every one of this node away.
func (k *keeper) remove() error {
	k.close()
	return os.RemoveAll(k.folder())
}

// load returns the newest checkpoint that can be read, or nil. One that cannot
// is reported and passed over: without it a director waits for the API.
func (k *keeper) load() *checkpoint.Checkpoint {
	paths, _ := filepath.Glob(filepath.Join(k.folder(), "*.json"))
	slices.SortFunc(paths, func(a, b string) int { return modified(b).Compare(modified(a)) })
	for _, path := range paths {
		c, err := checkpoint.Load(path)
		if err == nil && c.Pool != "" {
			return &c
		}
		k.log.Warn("Passing over a checkpoint", "path", path, "error", err)
	}
	return nil
}

func modified(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// RemoveCheckpoints takes the checkpoints in a state directory away. No director
// may be running with it.
func RemoveCheckpoints(dir string) error {
	if err := (&keeper{dir: dir}).remove(); err != nil {
		return fmt.Errorf("removing checkpoints: %w", err)
	}
	return nil
}

// withoutPlans returns what is still needed of a checkpoint once the API has told all plans: of
// its keys, which take as much memory as plans do, the links alone.
func withoutPlans(c *checkpoint.Checkpoint) *checkpoint.Checkpoint {
	if c == nil {
		return nil
	}
	rest := *c
	rest.Keys = nil
	for _, key := range c.Keys {
		if len(key.Links) > 0 {
			rest.Keys = append(rest.Keys, checkpoint.Key{Key: key.Key, Links: key.Links})
		}
	}
	return &rest
}

// record returns what a checkpoint keeps of a plan: all but Servers, which is
// for the status alone.
func record(d plan.Desired) checkpoint.Key {
	key := checkpoint.Key{Key: d.Key, State: d.State, Links: d.Links}
	all := 0
	for _, checks := range d.Checks {
		all += len(checks)
	}
	key.Checks = slices.Grow(key.Checks, all)
	for destination, checks := range d.Checks {
		for _, check := range checks {
			key.Checks = append(key.Checks, checkpoint.Check{
				Destination: destination,
				Name:        check.Name,
				Target: checkpoint.Target{
					Type: string(check.Probe.Target.Type), Addr: check.Probe.Target.Addr, Port: check.Probe.Target.Port,
					Question: check.Probe.Target.Question.String(), Server: check.Probe.Target.Server,
				},
				Schedule:    checkpoint.Schedule(check.Probe.Schedule),
				InitiallyUp: check.InitiallyUp, Weighs: check.Weighs,
			})
		}
	}
	for service, owner := range d.Owners {
		key.Owners = append(key.Owners, checkpoint.Owner{Service: service, Namespace: owner.Namespace, Name: owner.Name})
	}
	for service, policy := range d.Policies {
		key.Policies = append(key.Policies, checkpoint.Policy{
			Service: service, Quiesce: policy.Quiesce, DrainTimeout: policy.DrainTimeout, SlowStart: policy.SlowStart,
			Scale: policy.Scale, Quorum: policy.Quorum, Hysteresis: policy.Hysteresis, Sorry: policy.Sorry, Proxied: policy.Proxied, Overrule: policy.Overrule,
		})
	}
	for destination, why := range d.Unready {
		key.Unready = append(key.Unready, checkpoint.Unready{Destination: destination, Why: why})
	}
	for pod, delivered := range d.Delivered {
		key.Delivered = append(key.Delivered, checkpoint.Delivered{Pod: pod, By: delivered.By, Destination: delivered.Destination, Leaving: delivered.Leaving})
	}
	for by, addr := range d.Nodes {
		key.Nodes = append(key.Nodes, checkpoint.Node{By: by, Addr: addr})
	}
	return key
}

// recorded is the reverse of record.
func recorded(key checkpoint.Key) plan.Desired {
	d := plan.Desired{
		Key:      key.Key,
		State:    key.State,
		Checks:   map[netstate.DestinationKey][]plan.Check{},
		Owners:   map[netstate.ServiceKey]types.NamespacedName{},
		Policies: map[netstate.ServiceKey]*plan.Policy{},
		Unready:  map[netstate.DestinationKey]string{},
		Links:    key.Links,
	}
	if len(key.Delivered) > 0 {
		d.Delivered, d.Nodes = map[netstate.DestinationKey]plan.Delivered{}, map[netip.Addr]netip.Addr{}
	}
	for _, delivered := range key.Delivered {
		d.Delivered[delivered.Pod] = plan.Delivered{By: delivered.By, Destination: delivered.Destination, Leaving: delivered.Leaving}
	}
	for _, node := range key.Nodes {
		d.Nodes[node.By] = node.Addr
	}
	for _, check := range key.Checks {
		d.Checks[check.Destination] = append(d.Checks[check.Destination], plan.Check{
			Name: check.Name,
			Probe: health.Probe{
				Target: health.Target{
					Type: health.Type(check.Target.Type), Addr: check.Target.Addr, Port: check.Target.Port,
					Question: health.QuestionOf(check.Target.Question), Server: check.Target.Server,
				},
				Schedule: health.Schedule(check.Schedule),
			},
			InitiallyUp: check.InitiallyUp, Weighs: check.Weighs,
		})
	}
	for _, owner := range key.Owners {
		d.Owners[owner.Service] = types.NamespacedName{Namespace: owner.Namespace, Name: owner.Name}
	}
	for _, policy := range key.Policies {
		d.Policies[policy.Service] = &plan.Policy{
			Quiesce: policy.Quiesce, DrainTimeout: policy.DrainTimeout, SlowStart: policy.SlowStart,
			Scale: policy.Scale, Quorum: policy.Quorum, Hysteresis: policy.Hysteresis, Sorry: policy.Sorry, Proxied: policy.Proxied, Overrule: policy.Overrule,
		}
	}
	for _, unready := range key.Unready {
		d.Unready[unready.Destination] = unready.Why
	}
	return d
}
