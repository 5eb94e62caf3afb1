//go:build rig

package rig

import (
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// Results of a diagnosis other than a cause.
const (
	noFault  = "ok"
	untested = "unknown"
	// noAlarm is for a path that the directors' probes cannot test.
	noAlarm = noFault + "|" + untested
)

// supportCase is a fault that newcomers meet, or a setup that must raise no alarm. Each case has its
// own client, VIP, and server. By default, a client on the LAN connects to a Service with one pod on the worker.
type supportCase struct {
	name string
	// skip lists the sites on which the case cannot occur.
	skip []siteKind
	// exclusive cases affect other VIPs, so they run one at a time.
	exclusive bool

	routed, ipv6 bool
	traffic      trafficKind
	podOn        func(*trial) *rigtest.Node
	// external replaces the pod with a host, and the Service with a VirtualServer.
	external v1alpha1.ForwardingMethod

	// configure runs before the Service is created, and stage once it is Ready.
	configure, stage func(*trial)
	// neverReady is set if configure keeps the Service from becoming Ready.
	neverReady bool

	// works is set if the client succeeds. Both results then default to noFault.
	works bool
	// why and trace are patterns for the results. whyOnOneNode replaces why where no standby can probe.
	// If trace is empty for a fault, the trace must not name another cause than why.
	why, whyOnOneNode, trace string
	// mentions is a pattern for the output of why --trace, and advises for its likely causes, remedies and commands.
	mentions, advises string
	// inconclusive permits the status unknown beside the cause, because a working UDP server need not reply.
	inconclusive bool
	// logsText also logs the trace as a user sees it.
	logsText bool
	// repair replaces applyFix. It receives the printed command if that changes something.
	repair func(c *trial, command string)
}

// TestFirstHour checks that kubectl lvs why, with and without --trace, leads from a silent VIP to its fault.
func TestFirstHour(t *testing.T) {
	rigtest.Long(t)
	common := slices.Concat(healthySetups, addressFaults, serviceFaults, podFaults, furtherFaults, lanFaults, routerFaults, filterFaults)
	for _, site := range []struct {
		kind  siteKind
		cases []supportCase
	}{
		{twoDirectors, common},
		{oneNode, common},
		{withBGP, slices.Concat(bgpCases, podFaults, routerFaults, filterFaults)},
		{allPaths, pathCases},
		{withFlowCache, flowCacheCases},
	} {
		t.Run(string(site.kind), func(t *testing.T) {
			s := newSupportSite(t, site.kind)
			t.Run("parallel", func(t *testing.T) { s.runCases(t, site.cases, false) })
			t.Run("exclusive", func(t *testing.T) { s.runCases(t, site.cases, true) })
		})
	}
}

func (s *supportSite) runCases(t *testing.T, cases []supportCase, exclusive bool) {
	for i, tc := range cases {
		if tc.exclusive != exclusive || slices.Contains(tc.skip, s.kind) {
			continue
		}
		t.Run(tc.name, func(t *testing.T) {
			if !exclusive {
				t.Parallel()
			}
			runTrial(newTrial(t, s, tc, i))
		})
	}
}

func runTrial(c *trial) {
	if c.configure != nil {
		c.configure(c)
	}
	deploy(c)
	if c.stage != nil {
		c.stage(c)
	}
	wantClient(c)
	// A resolution that is still pending would fail the trace's connection without another request.
	c.sh(c.desk.Name, "ip neigh flush dev eth0 nud incomplete")
	wantWhy(c)
	command := wantTrace(c)
	switch {
	case c.works:
		return
	case c.repair != nil:
		c.repair(c, command)
	default:
		applyFix(c, command)
	}
	awaitClient(c)
}

// applyFix runs a printed command. Without one, it reverts the fault.
func applyFix(c *trial, command string) {
	if command == "" {
		c.revert()
		return
	}
	hosts := c.faultyHosts
	if strings.HasPrefix(command, "kubectl ") {
		hosts = []string{c.desk.Name}
	}
	for _, host := range hosts {
		c.t.Logf("running on %s: %s", host, command)
		c.sh(host, "export HOME=/run PATH=$PATH:"+network.BinDir+" KUBECONFIG="+network.Kubeconfig("admin")+"; "+command)
	}
}

func revertFault(c *trial, _ string) { c.revert() }
