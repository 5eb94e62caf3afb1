package rigtest

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// SlowResponse is a request timeout that tolerates retransmissions, so it detects only requests
// that are never answered. The default, load.Timeout, also detects a single lost packet.
const SlowResponse = 30 * time.Second

// HTTP returns the address of a VIP's port 80.
func HTTP(vip string) string { return net.JoinHostPort(vip, "80") }

// Requests sends n requests from the client, one after the other.
func Requests(t *testing.T, address string, n int) load.Summary {
	t.Helper()
	return (&load.SerialClient{Address: address, Network: "tcp", Dial: network.Dial(network.Client), Timeout: SlowResponse}).Send(t.Context(), n)
}

// Traffic sends requests from a host until the returned function is called or the test ends. That
// function logs the summary and returns it. In virtual time, it fails the test if no request was sent,
// because such a summary shows no loss and no outage. The default network is TCP.
func Traffic(t *testing.T, host string, options load.Options) (stop func() load.Summary) {
	t.Helper()
	options.Dial = network.Dial(host)
	return startTraffic(t, host, options)
}

// UnansweredTraffic is Traffic from the client for TCP requests that may get no reply. IPVS keeps such a connection
// for a minute, and sends a new one from the same port to the same server even at weight 0. These requests
// therefore use ports that no later request does.
func (r *Rig) UnansweredTraffic(t *testing.T, options load.Options) {
	t.Helper()
	options.Dial = network.DialFrom(network.Client, r.ports.next)
	startTraffic(t, network.Client, options)
}

func startTraffic(t *testing.T, host string, options load.Options) (stop func() load.Summary) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	began := time.Now()
	options.MaxStall = load.EmulationStall
	recorder, wait := load.Start(ctx, options)
	summarize := sync.OnceValue(func() load.Summary {
		cancel()
		wait()
		sum := load.Summarize(recorder.Results(began, time.Now()))
		t.Logf("%s to %s: %d requests, %d failed, outage %s, %v %v", host, options.Address, sum.Requests, sum.Failed, sum.Outage, sum.PerServer, sum.Errors)
		return sum
	})
	t.Cleanup(func() { summarize() })
	return func() load.Summary {
		t.Helper()
		sum := summarize()
		if sum.Requests == 0 && VirtualTime() {
			t.Errorf("%s sent no request to %s", host, options.Address)
		}
		return sum
	}
}

// portCounter hands out source ports that no other connection of the test uses. A director could
// otherwise mistake a new connection for an earlier one to another real server.
type portCounter struct{ used atomic.Int32 }

func (c *portCounter) next() int { return 2000 + int(c.used.Add(1)) }

// Hold opens n connections from the client and keeps them open until the test ends.
func (r *Rig) Hold(t *testing.T, address string, n int) *load.Held {
	t.Helper()
	return r.HoldFrom(t, network.Client, address, n)
}

// HoldFrom is Hold for any host.
func (r *Rig) HoldFrom(t *testing.T, host, address string, n int) *load.Held {
	t.Helper()
	held, err := load.Hold(t.Context(), load.Options{Address: address, Dial: network.DialFrom(host, r.ports.next)}, n)
	Must(t, err)
	t.Cleanup(func() { _ = held.Close() })
	return held
}
