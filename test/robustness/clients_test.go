//go:build rig

package robustness

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

const (
	// requestInterval applies to each service, whose requests rotate through families and protocols.
	requestInterval = 200 * time.Millisecond
	// heldPerVIP is the number of long connections.
	heldPerVIP = 2
	// leadTime lets the first long connections be synced before the schedule starts.
	leadTime = 6 * time.Second
)

// clients generate the traffic and record the history.
type clients struct {
	zero    time.Time
	cancel  context.CancelFunc
	running sync.WaitGroup
	// ports counts source ports, so that no director takes a new connection for an old one.
	ports atomic.Int32

	mu      sync.Mutex
	history robustness.History
}

func startClients(t *testing.T, s *site) *clients {
	ctx, cancel := context.WithCancel(t.Context())
	c := &clients{zero: time.Now().Add(leadTime), cancel: cancel}
	h := &c.history
	h.Racks = *racks
	h.Site = traits
	for _, service := range h.Services() {
		if service.IsEgress() {
			continue
		}
		addresses := vips[service]
		host := network.Client
		if service.Routed() {
			host = network.Far
		}
		c.send(ctx, &h.Requests, requestInterval, host, service, addresses, "tcp", "udp")
		for _, vip := range slices.Repeat(addresses, heldPerVIP) {
			c.running.Go(func() { c.hold(ctx, host, service, vip) })
		}
	}
	control := []string{"192.168.11.1"}
	startServer(t, network.Router, network.Router, control)
	c.send(ctx, &h.Controls, robustness.ControlInterval, network.Client, "", control, "udp")
	if !*racks {
		c.send(ctx, &h.Forbidden, 3*requestInterval, network.Far, robustness.DR, vips[robustness.DR], "tcp", "udp")
		c.startEgress(ctx, t, s)
		c.running.Go(func() { expireNeighbors(ctx, t) })
	}
	c.running.Go(func() { c.readConditions(ctx, t, s) })
	return c
}

func (c *clients) now() time.Duration { return time.Since(c.zero) }

// nextTick lets all clients wake at the same times, because a context switch is expensive to emulate.
func (c *clients) nextTick(interval time.Duration) time.Duration {
	return (c.now() + leadTime + interval).Truncate(interval) - leadTime
}

func (c *clients) stop() robustness.History {
	c.history.Length = c.now()
	c.cancel()
	c.running.Wait()
	return c.history
}

func record[T any](c *clients, list *[]T, entry T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*list = append(*list, entry)
}

// send times each request from when it was due, so that a stall of this process shows.
func (c *clients) send(
	ctx context.Context, results *[]robustness.Request, interval time.Duration, host string, service robustness.Service, addresses []string, protocols ...string,
) {
	c.running.Go(func() {
		due := c.nextTick(interval)
		for i := 0; sleep(ctx, due-c.now()); i++ {
			vip, protocol := addresses[i%len(addresses)], protocols[i/len(addresses)%len(protocols)]
			r := robustness.Request{Service: service, Flow: protocol + " " + vip, Start: due}
			c.running.Go(func() {
				conn, server, err := c.connectFor(service, host, protocol, vip)
				r.Server, r.Took = server, c.now()-r.Start
				if err != nil {
					r.Err = err.Error()
				} else {
					_ = conn.Close()
				}
				record(c, results, r)
			})
			due = c.nextTick(interval)
		}
	})
}

// connect opens a connection and sends one request.
func (c *clients) connect(host, protocol, vip string) (conn net.Conn, server string, err error) {
	port := 1024 + int(c.ports.Add(1))%64000
	dialer := net.Dialer{KeepAlive: -1, Deadline: time.Now().Add(robustness.FailStaticBound), LocalAddr: &net.TCPAddr{Port: port}}
	if protocol == "udp" {
		dialer.LocalAddr = &net.UDPAddr{Port: port}
	}
	err = network.Do(host, func() (err error) {
		conn, err = dialer.Dial(protocol, rigtest.HTTP(vip))
		return err
	})
	if err != nil {
		return nil, "", err
	}
	server, err = request(conn, dialer.Deadline)
	if err != nil {
		_ = conn.Close()
	}
	return conn, server, err
}

func request(conn net.Conn, deadline time.Time) (server string, err error) {
	_ = conn.SetDeadline(deadline)
	if _, err := conn.Write([]byte{0}); err != nil {
		return "", err
	}
	name := make([]byte, 32)
	n, err := conn.Read(name)
	return string(name[:n]), err
}

// hold keeps one connection open, and replaces it when it is lost.
func (c *clients) hold(ctx context.Context, host string, service robustness.Service, vip string) {
	for sleep(ctx, 200*time.Millisecond) {
		conn, server, err := c.connectFor(service, host, "tcp", vip)
		if err != nil {
			continue
		}
		held := robustness.Connection{Service: service, Flow: "tcp " + vip, Server: server, Opened: c.now()}
		for err == nil && ctx.Err() == nil {
			held.LastResponse = c.now()
			sleep(ctx, c.nextTick(time.Second)-c.now())
			_, err = request(conn, time.Now().Add(robustness.HeldTimeout))
		}
		if err != nil {
			held.Ended, held.Err = c.now(), err.Error()
		}
		_ = conn.Close()
		record(c, &c.history.Connections, held)
	}
}

// expireNeighbors deletes the entries, because Linux keeps one for as long as TCP makes progress.
func expireNeighbors(ctx context.Context, t *testing.T) {
	turns := [][]string{{network.Client}, robustness.NATHosts}
	for i := 0; sleep(ctx, robustness.NeighborLifetime/2); i++ {
		for _, host := range turns[i%2] {
			if err := network.Do(host, forgetVIPs); err != nil {
				t.Errorf("expiring the neighbors of %s: %v", host, err)
			}
		}
	}
}

// forgetVIPs deletes the neighbor entries of VIPs and gateways in the current network namespace.
func forgetVIPs() error {
	floating := slices.Concat(gateways, vips[robustness.DR], vips[robustness.Node], vips[robustness.NAT],
		vips[robustness.Floating], vips[robustness.Selected], vips[robustness.Added])
	entries, err := netlink.NeighList(0, netlink.FAMILY_ALL)
	for _, entry := range entries {
		if slices.Contains(floating, entry.IP.String()) && entry.State != netlink.NUD_INCOMPLETE {
			_ = netlink.NeighDel(&entry) // It may have expired meanwhile.
		}
	}
	return err
}

func (c *clients) readConditions(ctx context.Context, t *testing.T, s *site) {
	for sleep(ctx, 5*time.Second) {
		var list v1alpha1.VirtualServerList
		at := c.now()
		if err := s.API.List(ctx, &list); err != nil && ctx.Err() == nil {
			t.Errorf("reading the conditions: %v", err)
		}
		for _, vs := range list.Items {
			name, _, _ := strings.Cut(vs.Name, "-")
			service := robustness.Service(name)
			if belongsToService(vs) {
				service = podService()
			}
			record(c, &c.history.Conditions, robustness.Condition{Service: service, At: at, Ready: meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady)})
		}
	}
}
