package election

import (
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file simulates the API server and the network path to it.

// request simulates one request. It calls either the response that handle returns, or lost after the
// timeout.
func (n *node) request(timeout time.Duration, handle func() (answer func()), lost func()) {
	w, start := n.w, n.starts
	if w.refuses && n.disconnected {
		timeout = time.Millisecond
	}
	deadline := w.now.Add(timeout)
	answered := false
	w.after(timeout, func() {
		n.inProcess(start, func() {
			if !answered {
				answered = true
				lost()
			}
		})
	})
	if n.disconnected || w.rand.Float64() < w.loss {
		return
	}
	w.after(w.requestDelay+w.delay(), func() {
		answer := handle()
		if n.disconnected || w.rand.Float64() < w.loss {
			return
		}
		w.after(w.delay(), func() {
			if w.now.After(deadline) {
				return
			}
			n.inProcess(start, func() {
				if !answered {
					answered = true
					answer()
				}
			})
		})
	})
}

// store applies a write. It returns nil for a conflict.
func (g *group) store(d Decision, object *coordinationv1.Lease) *coordinationv1.Lease {
	switch {
	case d.Write == Create && g.lease != nil:
		return nil
	case d.Write != Create && (g.lease == nil || g.lease.ResourceVersion != object.ResourceVersion):
		return nil
	}
	before := leaseRecord{}
	if g.lease != nil {
		before = recordOf(g.lease)
	}
	if after := recordOf(object); d.Write == Acquire || d.Write == Create {
		if after.epoch <= before.epoch {
			g.w.fail("%s acquired epoch %d of %s after epoch %d", after.instance, after.epoch, g.name, before.epoch)
		}
		g.epochs[after.epoch] = after.instance
		if after.holder != g.holder {
			g.holder = after.holder
			g.moves[d.Reason]++
		}
	}
	g.put(object.DeepCopy())
	return g.lease.DeepCopy()
}

// put stores a version of the Lease and sends watch events.
func (g *group) put(object *coordinationv1.Lease) {
	g.version++
	object.ResourceVersion = strconv.Itoa(g.version)
	g.lease = object
	g.broadcast(object.DeepCopy(), false)
}

func (g *group) remove() {
	if g.lease == nil {
		return
	}
	g.version++
	gone := g.lease.DeepCopy()
	gone.ResourceVersion = strconv.Itoa(g.version)
	g.lease = nil
	g.broadcast(gone, true)
}

func (g *group) broadcast(object *coordinationv1.Lease, deleted bool) {
	w := g.w
	for _, p := range g.parts {
		start := p.starts
		if !p.running || p.disconnected || w.rand.Float64() < w.loss {
			continue
		}
		w.after(w.delay(), func() {
			p.inProcess(start, func() {
				p.lastEventAt = w.now
				p.tracker.onEvent(w.now, object, deleted)
				p.decide()
			})
		})
	}
}

// vacate clears the holder, as a user might.
func (g *group) vacate() {
	if g.lease != nil {
		object := g.lease.DeepCopy()
		object.Spec.HolderIdentity = new("")
		stamp := metav1.NewMicroTime(g.w.now)
		object.Spec.RenewTime = &stamp
		g.put(object)
	}
}
