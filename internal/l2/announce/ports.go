package announce

import (
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// layoutSince returns what sockets are needed, and whether that may be another
// than at the given count; always says to return it anyhow.
func (a *Announcer) layoutSince(count uint64, always bool) (layoutWanted, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.layout == count && !always {
		return layoutWanted{}, false
	}
	want := layoutWanted{
		count:    a.layout,
		index:    a.link.Index,
		families: map[ethernet.Family]bool{},
		groups:   map[netip.Addr]struct{}{},
		failures: a.failures,
	}
	a.failures = nil
	for f, count := range a.count {
		want.families[f] = count > 0
	}
	if !want.families[ethernet.IPv6] {
		return want, true
	}
	for vip := range a.roles.held {
		if vip.Is6() {
			want.groups[ethernet.SolicitedNode(vip)] = struct{}{}
		}
	}
	return want, true
}

func (a *Announcer) portOf(f ethernet.Family) ethernet.Port {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ports[f]
}

// plug puts a port to use. What was announced without one was not heard.
func (a *Announcer) plug(f ethernet.Family, p ethernet.Port) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ports[f] = p
	a.beginAll(func(vip netip.Addr) bool { return ethernet.FamilyOf(vip) == f })
}

// unplug takes a port out of use, if it still is in it, and closes it.
func (a *Announcer) unplug(f ethernet.Family, p ethernet.Port) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ports[f] == p {
		delete(a.ports, f)
	}
	if err := p.Close(); err != nil {
		return fmt.Errorf("closing the packet socket for IPv%d: %w", f, err)
	}
	return nil
}

// read deals with the frames of a port until it is closed or fails.
func (a *Announcer) read(f ethernet.Family, p ethernet.Port) {
	buf := make([]byte, ethernet.FrameLimit)
	for {
		err := p.Wait()
		for more := err == nil; more; {
			more, err = a.receive(f, p, buf)
		}
		if err != nil {
			a.lost(f, p, err)
			return
		}
	}
}

// lost takes a port out of use that can't be read any more, unless that is
// because it was closed on purpose.
func (a *Announcer) lost(f ethernet.Family, p ethernet.Port, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ports[f] != p {
		return
	}
	delete(a.ports, f)
	if closing := p.Close(); closing != nil {
		err = fmt.Errorf("%w (and closing it: %w)", err, closing)
	}
	a.failures = append(a.failures, fmt.Errorf("reading the packet socket for IPv%d: %w", f, err))
	a.layout++
	a.wake()
}
