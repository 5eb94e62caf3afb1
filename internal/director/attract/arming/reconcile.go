package arming

import (
	"errors"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
)

// vipSet mirrors a set in the kernel.
type vipSet map[netip.Addr]bool

func newVIPSet(vips []netip.Addr) vipSet {
	s := make(vipSet, len(vips))
	for _, vip := range vips {
		s[vip] = true
	}
	return s
}

func (s vipSet) list() []netip.Addr { return slices.Collect(maps.Keys(s)) }

// setChange holds the changes of a vipSet that the kernel still lacks.
type setChange struct {
	add, remove []netip.Addr
}

func (c *setChange) apply(s vipSet, vip netip.Addr, do action) {
	switch {
	case do == arm:
		s[vip] = true
		c.add = append(c.add, vip)
	case do == disarm && s[vip]:
		delete(s, vip)
		c.remove = append(c.remove, vip)
	}
}

func (c *setChange) empty() bool { return len(c.add)+len(c.remove) == 0 }

func (a *Armer) reconcile() error {
	outdated := a.outdated.Swap(false)
	if outdated {
		if err := a.observe(); err != nil {
			return err
		}
	}
	settings, armed, lone := a.plan(a.poolChanged.Swap(false) || outdated)
	if !outdated && armed.empty() && lone.empty() {
		return nil
	}
	if len(a.armed)+len(a.lone) == 0 {
		// The table costs time for every packet.
		a.installed = failstatic.Settings{}
		return a.kernel.Remove(a.link)
	}
	if !reflect.DeepEqual(a.installed, settings) {
		if err := a.kernel.Install(settings); err != nil {
			return err
		}
		a.installed = settings
	}
	return errors.Join(
		a.kernel.Arm(a.link, armed.remove, 0),
		a.kernel.Arm(a.link, armed.add, failstatic.Lifetime),
		a.kernel.SetLone(a.link, lone.add, lone.remove))
}

// observe reads the kernel's sets. After an error, they keep their last known content.
func (a *Armer) observe() error {
	a.installed = failstatic.Settings{}
	armed, err := a.kernel.Armed(a.link)
	if err != nil {
		return err
	}
	lone, err := a.kernel.Lone(a.link)
	if err != nil {
		return err
	}
	a.armed = newVIPSet(armed)
	a.lone = newVIPSet(lone)
	a.foundLone = len(lone) > 0
	return nil
}

// plan evaluates the changed VIPs, or all, and updates a.armed and a.lone.
func (a *Armer) plan(all bool) (_ failstatic.Settings, armed, lone setChange) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if all {
		a.changed.Add(slices.Collect(maps.Keys(a.roles))...)
		a.changed.Add(a.armed.list()...)
		a.changed.Add(a.lone.list()...)
	}
	view := a.env.View()
	for vip := range a.changed.Take() {
		role, group := a.roles[vip], view.GroupOf(vip)
		lone.apply(a.lone, vip, a.pool.decideLone(role, group))
		if role == unknown && a.env.IsVIP(vip) {
			role = standby // It has not been reconciled yet.
		}
		armed.apply(a.armed, vip, a.pool.decide(role, group))
		if role == dropped {
			delete(a.roles, vip)
		}
	}
	return a.pool.settings, armed, lone
}
