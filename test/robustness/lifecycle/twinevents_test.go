//go:build rig

package lifecycle

import (
	"time"
)

// start adds a pod, which is not ready at first.
func (c *comparison) start(m *machine) {
	p := c.newPod(c.service, m)
	c.phase(p.name+" starts", func() {
		c.create(p, c.service.name)
		c.publish(c.service)
	})
	c.phase(p.name+" is ready", func() { c.setReady(p) })
}

// stop deletes a pod, which serves during its grace period.
func (c *comparison) stop(p *pod) {
	c.phase(p.name+" terminates", func() { c.beginTermination(p) })
	c.phase(p.name+" has exited", func() { c.exit(p) })
}

// exit lets a pod reset its connections, and deletes it.
func (c *comparison) exit(p *pod) {
	p.stop()
	time.Sleep(500 * time.Millisecond)
	c.remove(p)
}

func (c *comparison) anyPod() *pod { return pick(c.site, c.podsOf(c.service)) }

func (c *comparison) scaleUpAndDown() {
	c.start(pick(c.site, c.machines))
	c.start(pick(c.site, c.machines))
	c.stop(c.anyPod())
	c.stop(c.anyPod())
}

func (c *comparison) rollOut() {
	for _, p := range c.podsOf(c.service) {
		c.start(pick(c.site, c.machines))
		c.stop(p)
	}
}

// move evicts a pod, whose successor starts only then.
func (c *comparison) move() {
	p := c.anyPod()
	c.phase(p.name+" terminates", func() { c.beginTermination(p) })
	c.start(c.besides(p.machine))
	c.phase(p.name+" has exited", func() { c.exit(p) })
}

func (c *comparison) failReadiness() {
	p := c.anyPod()
	c.start(c.besides(p.machine))
	c.phase(p.name+" is not ready", func() { c.setUnready(p) })
	c.phase(p.name+" is ready again", func() { c.setReady(p) })
	c.stop(c.anyPod())
}

// forceDelete removes a pod without a grace period. Until the nodes have noticed, chance decides which new connections
// fail, so no client opens one.
func (c *comparison) forceDelete() {
	p := c.anyPod()
	c.start(c.besides(p.machine))
	c.exit(p)
	time.Sleep(podBound)
	c.phase(p.name+" was deleted by force", func() {})
}

// outlast keeps the connections of a move open until the old node has forgotten its pod, and has a new agent.
func (c *comparison) outlast() {
	// keepalive is below conntrack's shortest timeout for UDP.
	const keepalive = 15 * time.Second
	p := c.anyPod()
	c.start(c.besides(p.machine))
	c.stop(p)
	for range drainTime / keepalive {
		c.wait(keepalive)
		c.users.each(func(u *user) { u.use(c.stateOf, false) })
		c.evaluate("after " + p.name)
	}
	c.phase("the agent restarts", func() {
		p.machine.Agent.Kill(c.t)
		p.machine.Agent.Start(c.t)
		p.machine.Agent.AwaitReady(c.t)
	})
}
