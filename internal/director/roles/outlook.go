package roles

import (
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

// outlookDelay is how long a Prospect must hold before it is reported. It exceeds a takeover and a director's first probes.
const outlookDelay = 5 * time.Second

// Prospect describes what a standby would lack for an early takeover. It is zero if no other director holds a group.
type Prospect struct {
	Holder string
	// Unheard means that the holder's heartbeats for its epoch do not arrive.
	Unheard bool
	// NoReference means that no other host on the link is known to answer.
	NoReference bool
	// OnlyARP means that the holder has answered neither ICMP nor TCP.
	OnlyARP bool
	// RoutersSilent means that the routers on the link have stopped answering.
	RoutersSilent bool
}

func (p Prospect) lacksAnything() bool {
	return p.Unheard || p.NoReference || p.OnlyARP || p.RoutersSilent
}

// Outlook tracks whether this director could replace a dead holder before its Lease expires. It is safe for concurrent use.
type Outlook struct {
	// Evidence is peerprobe.Prober.Evidence.
	Evidence func(node string) (hasReference, proven bool)
	// RoutersSilent is peerprobe.Prober.RoutersSilent. It may be nil.
	RoutersSilent func() bool

	mu               sync.Mutex
	current, pending Prospect
	pendingSince     time.Time
}

// Current returns the Prospect to report.
func (o *Outlook) Current() Prospect {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.current
}

// Update reports whether the result of Current has changed.
func (o *Outlook) Update(view *state.View, members gossip.View, now time.Time) bool {
	next := o.assess(view, members)
	o.mu.Lock()
	defer o.mu.Unlock()
	if next != o.pending {
		o.pending, o.pendingSince = next, now
	}
	transient := next.lacksAnything() && now.Sub(o.pendingSince) < outlookDelay
	if transient || next == o.current {
		return false
	}
	o.current = next
	return true
}

// assess returns the Prospect of the first group that lacks anything.
func (o *Outlook) assess(view *state.View, members gossip.View) (p Prospect) {
	for number, g := range view.Groups {
		// Previous is the last holder other than this director.
		if g.Leader || g.Holder == "" || g.Holder != g.Previous || p.lacksAnything() {
			continue
		}
		m, _ := members.Member(g.Holder)
		claims := slices.ContainsFunc(m.DirectClaims, func(c gossip.Claim) bool { return c.Group == number && c.Epoch == g.Epoch })
		hasReference, proven := o.Evidence(g.Holder)
		p = Prospect{Holder: g.Holder, Unheard: !claims || !m.Liveness.Heard(), NoReference: !hasReference, OnlyARP: !proven}
		p.RoutersSilent = o.RoutersSilent != nil && o.RoutersSilent()
	}
	return p
}
