package director

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Join makes the director a member of a pool, or updates the pool's settings.
func (d *Director) Join(pool state.Pool) {
	d.mu.Lock()
	before := d.pool
	switched := before != nil && before.Name != pool.Name
	if switched {
		d.restored = nil
		d.peers.Forget()
	}
	if d.restored != nil && !before.Is(pool) {
		// The pool was recreated with other groups, so the saved roles no longer apply.
		d.restored = new(*d.restored)
		d.restored.Groups = nil
	}
	d.pool = &pool
	d.decided = true
	d.needsCleanup = true
	d.Plans.SetPool(pool.Name)
	d.mu.Unlock()
	if before != nil && before.Equal(pool) {
		return
	}
	if switched {
		d.Plans.Addresses.Reset()
	}
	d.poolChanged.Notify()
	d.checkpoints.Changed()
	d.cfg.Listener.StatusChanged(netstate.Key{})
	d.cfg.Listener.SiteChanged()
}

// Leave stops announcing, releases the Leases and cleans up the node. It first waits for Run to
// inspect the node. After an error the node still needs cleanup, and the caller must retry.
func (d *Director) Leave(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return fmt.Errorf("leaving the pool: %w", ctx.Err())
	case <-d.loaded:
	}
	d.mu.Lock()
	s, marked := d.session, d.needsCleanup
	d.pool = nil
	d.restored = nil
	d.decided = true
	d.Plans.SetPool("")
	// The current peers stay until the session has ended, because one of them must take over.
	d.peers.SetRestored(nil)
	d.mu.Unlock()
	d.poolChanged.Notify()
	if s != nil {
		select {
		case <-ctx.Done():
			return fmt.Errorf("leaving pool %s: %w", s.name, ctx.Err())
		case <-s.done:
		}
	}
	d.mu.Lock()
	if d.pool == nil {
		d.peers.Forget()
	}
	d.mu.Unlock()
	if !marked {
		return nil
	}
	return d.Cleanup(ctx)
}

// Cleanup removes everything that the operator owns on the node. After a handover it first waits
// for connection sync, because until then the successor relays unknown connections here.
func (d *Director) Cleanup(ctx context.Context) error {
	d.mu.Lock()
	delay := time.Until(d.handedOverAt.Add(handoff.SyncDelay))
	d.mu.Unlock()
	if delay > 0 && !wakeup.Sleep(ctx, delay) {
		return fmt.Errorf("cleaning up the node: %w", ctx.Err())
	}
	d.Plans.Reset()
	d.reported.Store(nil)
	if err := d.cfg.Kernel.Restore(ctx); err != nil {
		return fmt.Errorf("cleaning up the node: %w", err)
	}
	if err := d.checkpoints.Remove(); err != nil {
		return fmt.Errorf("cleaning up the node: %w", err)
	}
	d.mu.Lock()
	d.needsCleanup = d.pool != nil
	d.mu.Unlock()
	d.cfg.Listener.StatusChanged(netstate.Key{})
	return nil
}

// PoolName returns the director's pool, or "".
func (d *Director) PoolName() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pool == nil {
		return ""
	}
	return d.pool.Name
}

// NeedsCleanup reports whether the node may hold state that Cleanup must remove. It is unrelated to
// firewall marks.
func (d *Director) NeedsCleanup() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.needsCleanup
}

// MembershipKnown reports whether the pool membership is known, because Join or Leave has been called.
func (d *Director) MembershipKnown() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.decided
}

// Synced tells the director that Plans has received every plan of a pool, so VIPs without a plan
// may be removed. It is unrelated to connection sync.
func (d *Director) Synced(pool string) {
	d.mu.Lock()
	if d.pool == nil || d.pool.Name != pool {
		d.mu.Unlock()
		return
	}
	d.Plans.Confirm()
	if d.restored != nil {
		d.restored = d.restored.WithoutPlans()
	}
	d.mu.Unlock()
	d.Plans.Adopt(nil)
	d.reevaluate()
	d.recheckNode()
	if s := d.current(); s != nil {
		s.links.updateNextHops() // The nodes are known now.
	}
}

// SetPeers sets the pool's other directors and this director's own rank.
func (d *Director) SetPeers(own peers.Rank, list []peers.Peer) {
	changed, recovered := d.peers.SetList(own, list)
	if recovered {
		// Kernels are usually alike, so the peer's fix may have been applied here too.
		d.Plans.Worker.Retry()
	}
	if changed {
		d.reevaluate()
		d.checkpoints.Changed()
		d.cfg.Listener.StatusChanged(netstate.Key{}) // ConnectionsSynced depends on the peers.
	}
}

// SetGossipKeys sets the gossip keys: the first encrypts, and all decrypt. They are saved for a
// start without the API server.
func (d *Director) SetGossipKeys(keys [][]byte) {
	d.mu.Lock() // Keeps load from overwriting them.
	d.peers.SetKeys(keys)
	d.mu.Unlock()
	if pool := d.PoolName(); pool != "" {
		d.saveKeys(pool)
	}
	d.reevaluate()
}

func (d *Director) saveKeys(pool string) {
	d.checkpoints.SaveKeys(pool, func() [][]byte { return d.peers.Snapshot().Keys })
}

// SetBGPPasswords sets the passwords of BGP peers by their keys. They are saved for a start without
// the API server.
func (d *Director) SetBGPPasswords(passwords map[string][]byte) {
	before := d.passwords.Swap(&passwords)
	if pool := d.PoolName(); pool != "" && (before == nil || !maps.EqualFunc(*before, passwords, bytes.Equal)) {
		d.checkpoints.SavePasswords(pool, d.bgpPasswords)
		d.reevaluate()
	}
}

func (s *shared) bgpPasswords() map[string][]byte {
	if passwords := s.passwords.Load(); passwords != nil {
		return *passwords
	}
	return nil
}
