package director

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/pipeline"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// healthTimeout is how long an otherwise ready director waits for the first health results.
const healthTimeout = 10 * time.Second

// Waiting explains why a director may not become active yet. The zero value means that it may.
type Waiting struct {
	For     Wait
	Message string
}

// Wait is a precondition for becoming active.
type Wait int

// The preconditions. The last two depend on a peer: its kernel must stop answering for the VIPs,
// and its guard must know this director's MAC address.
const (
	WaitingForNothing Wait = iota
	WaitingForPool
	WaitingForNode
	WaitingForLink
	WaitingForPlan
	WaitingForKernel
	WaitingForHealth
	WaitingForPeer
	WaitingForPeerGuard
)

// candidacy decides whether the director may become active.
type candidacy struct {
	env           *state.Env
	plans         *pipeline.Manager
	answeringPeer func() string
	// plannedAt is when all plans were first known. It belongs to evaluate.
	plannedAt time.Time

	mu   sync.Mutex
	last evaluation
}

type evaluation struct {
	waiting Waiting
	// programmed is true once all plans have been in the kernel. A VIP that is added later does not
	// disqualify a director that forwards the others.
	programmed bool
	// rejected lists the VIPs that the kernel persistently rejects on an otherwise working node.
	rejected []programmer.Failure
}

func (c *candidacy) result() evaluation {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// evaluate updates the result, and reports whether the status has changed. Calls must not overlap.
func (c *candidacy) evaluate() (next evaluation, changed bool) {
	before, planned := c.result(), c.plans.Planned(c.env.View().Pool.Name)
	inKernel := planned && !c.plans.Addresses.Undecided() && !c.plans.Worker.AnyUnready()
	if planned && c.plannedAt.IsZero() {
		c.plannedAt = time.Now()
	}
	view := c.env.View()
	if view.Host.Err == nil {
		next.programmed = before.programmed || inKernel
		next.rejected = c.plans.Worker.Store.PersistentFailures()
	}
	next.waiting = c.waiting(view, planned, next.programmed)
	c.mu.Lock()
	c.last = next
	c.mu.Unlock()
	return next, next.waiting != before.waiting || !slices.EqualFunc(before.rejected, next.rejected, func(a, b programmer.Failure) bool {
		return a.Key == b.Key && a.Err.Error() == b.Err.Error()
	})
}

func (c *candidacy) waiting(view *state.View, planned, programmed bool) Waiting {
	link := view.Primary()
	// The kernel rejects routes through an interface that is down. That error would hide its cause.
	causedByLink := !link.Up && errors.Is(view.Host.Err, syscall.ENETDOWN)
	switch {
	case view.Host.Err != nil && !causedByLink:
		return Waiting{WaitingForNode, view.Host.Err.Error()}
	case link.Err != nil:
		return Waiting{WaitingForLink, link.Err.Error()}
	case !link.Up || !link.Running:
		return Waiting{WaitingForLink, fmt.Sprintf("interface %s is down", link.Interface)}
	case !planned:
		return Waiting{WaitingForPlan, "the VirtualServers have not been read yet"}
	case !programmed:
		return Waiting{WaitingForKernel, "VIPs are not in the kernel yet"}
	// A new server gets no traffic before its first health result, so a takeover now would refuse its clients. The wait
	// is limited, because one slow check must not leave all other VIPs without a standby.
	case time.Since(c.plannedAt) < healthTimeout && c.plans.HealthPending():
		return Waiting{WaitingForHealth, "real servers have no health check result yet"}
	}
	// The kernel of a director that was alone answers every request for the VIPs. If this director took over before
	// that ends, two nodes would answer.
	if node := c.answeringPeer(); node != "" {
		return Waiting{WaitingForPeer, "the kernel of " + node + " still answers for the VIPs; " +
			"if this persists, check that director's pod and its access to the API server"}
	}
	if node := handoff.UnawareOfLinks(c.env.Peers(), view.Links); node != "" && c.plans.Worker.Store.HasMarked() {
		return Waiting{WaitingForPeerGuard, "the guard on " + node + " does not know this director's MAC address yet; " +
			"if this persists, check that director's gossip and its access to the API server"}
	}
	return Waiting{}
}
