//go:build rig

package rig

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// trial is one run of a supportCase.
type trial struct {
	supportCase
	t    *testing.T
	site *supportSite
	// index selects the case's addresses.
	index int

	// desk is the client, and runs the plugin.
	desk                   network.Host
	clientIP, vip, subject string
	port                   int32
	// server names the pod or the external host, and the API objects.
	server, serverIP string
	// These fields are nil for an external host.
	node    *rigtest.Node
	service *corev1.Service
	slice   *discoveryv1.EndpointSlice

	// faultyHosts are where a printed shell command must repair the fault.
	faultyHosts []string
	reverts     []func()
}

func newTrial(t *testing.T, s *supportSite, tc supportCase, index int) *trial {
	c := &trial{supportCase: tc, t: t, site: s, index: index, port: 80}
	c.server = fmt.Sprint("web", index)
	c.desk = network.Workstation(40 + index)
	if tc.routed || s.kind == withBGP {
		c.desk = c.desk.BehindRouter()
	}
	rigtest.Must(t, network.Add(t.Context(), c.desk))
	c.clientIP = c.desk.IP()
	switch {
	case s.kind == withBGP:
		c.vip = fmt.Sprint("203.0.113.", 1+index)
	case tc.ipv6:
		c.vip = fmt.Sprint("fd00:11::", 200+index)
		c.clientIP, _, _ = strings.Cut(c.desk.Addresses[1], "/")
	default:
		c.vip = fmt.Sprint("192.168.11.", 200+index)
	}
	if tc.external == "" {
		prepareService(c)
	}
	return c
}

// expand replaces the placeholders of scripts and patterns. CLIENTS and GATEWAY occur in printed commands.
func (c *trial) expand(text string) string {
	gateway := "192.168.11.1"
	if c.external == v1alpha1.ForwardingMethodNAT {
		gateway = supportGateway
	}
	return strings.NewReplacer(
		"$VIP", c.vip,
		"$CLIENT", c.clientIP,
		"$SERVER", c.serverIP,
		"CLIENTS", c.clientIP,
		"GATEWAY", gateway,
	).Replace(text)
}

func (c *trial) sh(host, script string) { rigtest.Sh(c.t, host, c.expand(script)) }

// onRevert registers a function that runs when the fault is reverted, or else when the case ends.
func (c *trial) onRevert(undo func()) {
	once := sync.OnceFunc(undo)
	c.reverts = append(c.reverts, once)
	c.t.Cleanup(once)
}

func (c *trial) revert() {
	for _, undo := range slices.Backward(c.reverts) {
		undo()
	}
}

// change stages a fault by a script.
func (c *trial) change(host, script, undo string) {
	c.sh(host, script)
	c.faultyHosts = append(c.faultyHosts, host)
	c.onRevert(func() { c.sh(host, undo) })
}

func (c *trial) addChain(host, family, chain string) {
	table := fmt.Sprintf("table %s %s-%d", family, c.server, len(c.reverts))
	if slices.ContainsFunc(c.site.nodes, func(node *rigtest.Node) bool { return node.Name == host }) {
		// A printed command must fit all nodes.
		table = "table " + family + " " + c.server
	}
	c.change(host, "nft '"+table+" { chain rules { "+chain+"; }; }'", "nft delete "+table)
}

func (c *trial) drop(host, hook, match string) {
	c.addChain(host, "inet", "type filter hook "+hook+" priority 0; "+match+" drop")
}

func (c *trial) dropInSwitch(match string) {
	c.addChain("", "bridge", "type filter hook forward priority 0; "+match+" drop")
}

// spareHost returns a further host on the LAN, which does not exist yet.
func (c *trial) spareHost(name string) network.Host { return network.Plain(name, 140+c.index) }

func activeNode(c *trial) *rigtest.Node { return c.site.Holder(c.t, 0) }

func standbyNode(c *trial) *rigtest.Node {
	_, standby := c.site.roles(c.t)
	return standby
}

func routedNode(c *trial) *rigtest.Node { return c.site.routedWorker }
