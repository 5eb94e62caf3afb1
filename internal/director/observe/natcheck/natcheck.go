// Package natcheck finds out why a service with the forwarding method NAT fails although its health
// checks pass. Health checks come from the director's own address, so they use neither the real
// server's gateway nor the director's forward chains.
//
// The evidence is IPVS's counters. A probe would not work: the reply to a standby's probe goes to the
// active director. The result changes only the status, because clients could provoke it. Start with
// Checker.poll.
package natcheck

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// pollInterval exceeds the 2 s at which the kernel updates its counters.
	pollInterval = 3 * time.Second
	// pollBackoff multiplies the duration of a poll to get the minimum time until the next one.
	pollBackoff = 20
	ftpPort     = 21
)

// Config configures a Checker. All fields are required.
type Config struct {
	Node string
	// Plans returns the plans that have a gateway or use NAT.
	Plans      func() []plan.Desired
	Statistics func(context.Context, []netstate.ServiceKey) (map[netstate.ServiceKey]telemetry.Statistics, error)
	Reach      func(netip.Addr) (plan.Reach, bool)
	// Changed is called when the result for a VIP has changed.
	Changed func(netstate.Key)
}

// failures holds the broken destinations of one VIP.
type failures map[netstate.DestinationKey]conditions.NATFailure

// Checker watches the NAT services of a director. Annotate may be called at any time.
type Checker struct {
	cfg Config
	// history belongs to Run.
	history map[netstate.DestinationKey]history

	mu      sync.Mutex
	results map[netstate.Key]failures
}

// New returns a Checker for the network namespace of this process.
func New(cfg Config) *Checker { return &Checker{cfg: cfg} }

func hasFTPHelper() bool {
	_, err := os.Stat("/sys/module/ip_vs_ftp")
	return err == nil
}

// Run polls until ctx ends. It does not read the kernel unless a plan uses NAT.
func (c *Checker) Run(ctx context.Context) {
	var pacer wakeup.Pacer
	for next := time.Now(); wakeup.SleepUntilTick(ctx, pollInterval); {
		if start := time.Now(); start.After(next) {
			c.poll(ctx)
			next = start.Add(pacer.Pause(pollBackoff, time.Since(start)))
		}
	}
}

// Annotate adds the failures of a VIP's real servers to its status.
func (c *Checker) Annotate(vip netip.Addr, address *conditions.Address) {
	c.mu.Lock()
	defer c.mu.Unlock()
	address.Broken = c.results[netstate.Key{Addr: vip}]
}

func (c *Checker) poll(ctx context.Context) {
	plans := c.cfg.Plans()
	results := map[netstate.Key]failures{}
	seen := map[netstate.DestinationKey]history{}
	for _, desired := range plans {
		// A UDP server need not reply.
		servers := slices.DeleteFunc(desired.Translated(), func(key netstate.DestinationKey) bool { return key.Service.Protocol != netstate.TCP })
		if len(servers) == 0 {
			continue
		}
		statistics, err := c.cfg.Statistics(ctx, slices.Collect(maps.Keys(desired.State.Services)))
		if err != nil {
			return // The results stay as they are until the next poll.
		}
		broken := failures{}
		for _, key := range servers {
			seen[key] = c.history[key].next(statistics[key.Service].Destinations[netip.AddrPortFrom(key.Addr, key.Port)], time.Now())
			if ftp, _ := desired.State.ServiceAt(desired.Key, netstate.TCP, ftpPort); ftp == key.Service && hasFTPHelper() {
				broken[key] = conditions.NATFailure{
					Reason:  v1alpha1.ReasonFTPHelperLoaded,
					Message: fmt.Sprintf("the module ip_vs_ftp on node %s drops the reply to PASV; unload it: modprobe -r ip_vs_ftp", c.cfg.Node),
					Command: "modprobe -r ip_vs_ftp",
				}
			} else if seen[key].silent(desired.Policy(key.Service).SeveralPorts) {
				broken[key] = c.explain(ctx, key, desired.State.Masquerades(key.Service), plans)
			}
		}
		results[desired.Key] = broken
	}
	c.history = seen
	c.publish(results)
}

func (c *Checker) publish(results map[netstate.Key]failures) {
	c.mu.Lock()
	before := c.results
	c.results = results
	c.mu.Unlock()
	for key := range results {
		if !maps.Equal(before[key], results[key]) {
			c.cfg.Changed(key)
		}
	}
}

// explain names the chain that drops a server's replies, or else the gateway that it must use.
func (c *Checker) explain(ctx context.Context, key netstate.DestinationKey, masqueraded bool, plans []plan.Desired) conditions.NATFailure {
	reach, _ := c.cfg.Reach(key.Addr)
	reply := firewall.Packet{
		Reply: true, Interface: reach.Link, Source: key.Addr, VIP: key.Service.Key.Addr, Protocol: netstate.TCP, Port: key.Port, Tracked: masqueraded,
	}
	// Without a readable firewall, the gateway is still the likeliest cause.
	if chains, _ := firewall.Find(ctx, reply); len(chains) > 0 && !chains[0].Legacy && !c.othersReply(key, reach.Link) {
		return conditions.NATFailure{
			Reason:  v1alpha1.ReasonRepliesDropped,
			Message: fmt.Sprintf("%s on node %s drops replies; %s", chains[0], c.cfg.Node, chains[0].Advice(reply)),
			Command: chains[0].Command(reply),
		}
	}
	advice := "check the server and its firewall"
	for _, desired := range plans {
		// With masquerading, the server replies to the director's own address, so its gateway cannot be the cause.
		if !masqueraded && (desired.Gateway.Contains(key.Addr) || desired.Gateway.Contains(reach.Gateway)) {
			advice = "its gateway to the clients must be " + desired.Gateway.Addr().String()
		}
	}
	return conditions.NATFailure{
		Reason: v1alpha1.ReasonNoReply, Message: fmt.Sprintf("%s receives connections, but no reply passes through the director; %s", key.Addr, advice),
	}
}

// othersReply reports whether the firewall has just passed the replies of a similar server. Package
// firewall can miss the rule that accepts them.
func (c *Checker) othersReply(key netstate.DestinationKey, link string) bool {
	for other, h := range c.history {
		if other.Service == key.Service && h.replying {
			if reach, _ := c.cfg.Reach(other.Addr); reach.Link == link {
				return true
			}
		}
	}
	return false
}
