package director

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// observer is the Cluster and the Listener of a process, and records the changes there.
type observer struct{ p *process }

func (observer) IsNode(netip.Addr) bool                    { return false }
func (observer) Workers() []netip.Addr                     { return nil }
func (observer) PodRuns(plan.PodAddress) bool              { return true }
func (observer) RoleChanged(string, int, roles.Transition) {}
func (observer) Repaired(string)                           {}

func (o observer) ListDesired(context.Context) (map[netstate.Key]struct{}, error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	return o.p.desired, nil
}

func (o observer) StatusChanged(key netstate.Key) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	if key == (netstate.Key{}) {
		o.p.changed++
	}
}

func (o observer) SiteChanged() {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	o.p.sites++
}

// newUnobserved returns a Director that does not run, and whose changes no test reads.
func newUnobserved(cfg Config) *Director {
	o := observer{&process{}}
	cfg.Cluster, cfg.Listener, cfg.Log = o, o, slog.New(slog.DiscardHandler)
	return New(cfg)
}

// statusListener replaces the method StatusChanged of a Listener.
type statusListener struct {
	Listener

	changed func(netstate.Key)
}

func (l statusListener) StatusChanged(key netstate.Key) { l.changed(key) }
