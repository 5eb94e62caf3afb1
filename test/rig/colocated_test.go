//go:build rig

package rig

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// colocatedWeights are the weights of a VirtualServer whose real servers include both directors.
var colocatedWeights = map[string]int{network.RS1: 1, network.RS2: 2, network.Director1: 1, network.Director2: 1}

// TestColocatedRealServers makes both directors real servers of a VIP that both have in their
// kernels. A packet that one director forwards to the other must not be scheduled again.
func TestColocatedRealServers(t *testing.T) {
	rigtest.Long(t)
	const vip = "192.168.11.219"
	p := newPair(t)
	p.serveColocated(t, vip)
	p.run(t, "at rest", func(t *testing.T, p pool) {
		wantColocatedWeights(t, p.wantNoLoop(t, func() { time.Sleep(5 * time.Second) }, vip))
	})
	p.run(t, "the active director's process is killed", func(t *testing.T, p pool) {
		p.wantNoLoop(t, func() {
			p.Holder(t, 0).Director.Crash(t)
			p.AwaitCandidates(t)
		}, vip)
	})
	p.run(t, "handover", func(t *testing.T, p pool) {
		active, standby := p.roles(t)
		p.wantNoLoop(t, func() {
			active.Director.Replace(t)
			p.AwaitHolder(t, standby)
			p.AwaitCandidates(t)
		}, vip)
	})
}

// colocatesAcrossGroups has each director announce one such VIP, so each forwards to the other.
func colocatesAcrossGroups(t *testing.T, p pool) {
	p.awaitBalanced(t)
	var vips []string
	for _, node := range p.Directors {
		vips = append(vips, fmt.Sprintf("192.168.11.%d", 209+p.groupsOf(t, node)[0]))
	}
	p.serveColocated(t, vips...)
	wantColocatedWeights(t, p.wantNoLoop(t, func() { time.Sleep(5 * time.Second) }, vips...))
	p.wantNoLoop(t, func() {
		p.Directors[0].Director.Crash(t)
		p.Directors[0].Director.AwaitReady(t)
	}, vips...)
}

func (p pool) serveColocated(t *testing.T, vips ...string) {
	t.Helper()
	for _, node := range p.Directors {
		rigtest.Respond(t, node.Name, ":80")
	}
	for i, vip := range vips {
		p.Serve(t, rigtest.Web(fmt.Sprintf("colocated-%d", i), vip, func(spec *v1alpha1.VirtualServerSpec) {
			for _, node := range p.Directors {
				spec.RealServers = append(spec.RealServers, v1alpha1.RealServer{Address: v1alpha1.IPAddress(node.IP()), Weight: new(int32(1))})
			}
		}))
	}
	// Such services are keyed by a firewall mark.
	const countUp = `echo up=$(ipvsadm -Sn | grep '^-a -f ' | grep -vc ' -w 0').`
	for _, node := range p.Directors {
		awaitOutput(t, time.Minute, node.Name, countUp, fmt.Sprintf("up=%d.", len(vips)*len(colocatedWeights)), true)
	}
}

var counterPattern = regexp.MustCompile(`counter packets (\d+)`)

// countPackets counts the packets for VIPs that arrive at the directors. The returned function
// reports all of them, and those that have passed more than four hops. Clients send with a TTL of 64.
func (p pool) countPackets(t *testing.T, vips []string) (read func() (all, looping int)) {
	t.Helper()
	match := "ip daddr { " + strings.Join(vips, ", ") + " }"
	for _, node := range p.Directors {
		rigtest.Sh(t, node.Name, "nft 'table ip hops { chain in { type filter hook prerouting priority -400; "+
			match+" counter; "+match+" ip ttl < 60 counter; }; }'")
	}
	return func() (all, looping int) {
		t.Helper()
		for _, node := range p.Directors {
			counters := counterPattern.FindAllStringSubmatch(rigtest.Sh(t, node.Name, "nft list table ip hops && nft delete table ip hops"), -1)
			for i, sum := range []*int{&all, &looping} {
				n, err := strconv.Atoi(counters[i][1])
				rigtest.Must(t, err)
				*sum += n
			}
		}
		return all, looping
	}
}

// wantNoLoop runs an event under 50 connections a second, and fails the test if a request fails or
// a packet loops. It returns the summary of each VIP.
func (p pool) wantNoLoop(t *testing.T, event func(), vips ...string) (sums []load.Summary) {
	t.Helper()
	// A request has about six packets, and both directors see them if one forwards to the other.
	const maxPacketsPerRequest = 14
	read, wantAllAlive := p.countPackets(t, vips), p.holdSynced(t, vips...)
	var stops []func() load.Summary
	for _, vip := range vips {
		// A long timeout hides nothing here, because a retransmitted packet would loop again.
		stops = append(stops, rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vip), Rate: 50 / len(vips), Timeout: 20 * time.Second}))
	}
	time.Sleep(2 * time.Second)
	event()
	time.Sleep(3 * time.Second)
	requests := 0
	for _, stop := range stops {
		sum := stop()
		wantNoFailures(t, sum)
		if len(sum.PerServer) != len(colocatedWeights) {
			t.Errorf("answers came from %v, want all four servers", sum.PerServer)
		}
		sums, requests = append(sums, sum), requests+sum.Requests
	}
	if all, looping := read(); looping > 0 || all < requests || all > maxPacketsPerRequest*requests {
		t.Errorf("the directors received %d packets for %d requests, and %d looped; want 1 to %d per request and no loop", all, requests, looping, maxPacketsPerRequest)
	}
	wantAllAlive()
	return sums
}

func wantColocatedWeights(t *testing.T, sums []load.Summary) {
	t.Helper()
	const totalWeight = 5
	for _, sum := range sums {
		for server, weight := range colocatedWeights {
			if got, want := sum.PerServer[server], float64(sum.Requests*weight)/totalWeight; math.Abs(float64(got)-want) > 3 {
				t.Errorf("%s answered %d of %d requests, want about %.0f", server, got, sum.Requests, want)
			}
		}
	}
}
