//go:build kernel

package app

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

const (
	forwardFlags = bothVIPs + " --forward-local-clients"
	clientsTable = 7956
)

// newSpare returns a host with a server, on a network where another host answers for the VIPs.
func newSpare(t *testing.T) host {
	network := netlab.NewNetwork(t)
	network.Host("192.168.11.21/24", vip+"/32", vip6+"/64").ServeTCP(":80", "director")
	h := host{t: t, ns: network.Host("192.168.11.135/24", "2001:db8:11::135/64"), dir: filepath.Join(t.TempDir(), "realserver")}
	h.ns.SetSysctl("ipv4/conf/all/rp_filter", "1")
	h.ns.ServeTCP(":80", "local")
	return h
}

// answers returns who answers a local client for each VIP, or "none".
func (h host) answers() string {
	var names []string
	for _, addr := range []string{vip, vip6} {
		name, err := h.ns.Request("tcp", "", net.JoinHostPort(addr, "80"))
		if err != nil {
			name = "none"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

func (h host) awaitAnswers(after, want string) {
	h.t.Helper()
	for deadline := time.Now().Add(waitTimeout); h.answers() != want; time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.t.Fatalf("after %s, the answers are %q, want %q", after, h.answers(), want)
		}
	}
}

// routing returns the rules, the routes of the table for local clients, and accept_local.
func (h host) routing() (lines []string) {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		rules, err := h.ns.Links().RuleList(family)
		h.must(err)
		routes, err := h.ns.Links().RouteListFiltered(family, &netlink.Route{Table: clientsTable}, netlink.RT_FILTER_TABLE)
		h.must(err)
		lines = append(lines, fmt.Sprint(rules), fmt.Sprint(routes))
	}
	return append(lines, h.ns.Sysctl("ipv4/conf/all/accept_local"))
}

func (h host) deleteRule(family, table int) {
	rule := netlink.NewRule()
	rule.Family = family
	rule.Table = table
	h.must(h.ns.Links().RuleDel(rule))
}

func TestLocalClientsAreForwardedOnlyOnRequest(t *testing.T) {
	h := newSpare(t)
	original := h.routing()
	for _, step := range [][2]string{
		{"run --once " + bothVIPs, "local local"},
		{"run --once " + forwardFlags, "director director"},
		{"run --once --forward-local-clients --vip " + vip6, "director director"},
		{"run --once " + bothVIPs, "local local"},
		{"run --once " + forwardFlags, "director director"},
	} {
		h.do(step[0], 0)
		h.awaitAnswers(step[0], step[1])
		h.do("status", 0)
	}
	h.do("stop", 0)
	h.do("run --once --forward-local-clients --vip 192.168.11.135", exitFailure)
	if got := h.do("run --once --forward-local-clients --vip 192.0.2.1", exitFailure).stderr.String(); !strings.Contains(got, "no route") {
		t.Errorf("a VIP without a route gives %q", got)
	}
	if diff := cmp.Diff(original, h.routing()); diff != "" {
		t.Errorf("the routing was not restored (-want +got):\n%s", diff)
	}
}

func TestLocalClientsNeverReachTheLocalServer(t *testing.T) {
	h := newSpare(t)
	h.do("run --once "+forwardFlags, 0)
	h.ns.Down("eth0")
	if got := h.answers(); got != "none none" {
		t.Errorf("without a link, the answers are %q", got)
	}
	if got := h.do("status", exitNotConfigured).stdout.String(); !strings.Contains(got, "no route to the directors") {
		t.Errorf("the status is:\n%s", got)
	}
}

func TestRoutingOfLocalClientsIsRepaired(t *testing.T) {
	h := newSpare(t)
	h.startProcess("run --check-interval 1h " + forwardFlags).waitForLog(configuredMessage)
	h.deleteRule(netlink.FAMILY_V4, clientsTable)
	h.deleteRule(netlink.FAMILY_V6, clientsTable)
	h.awaitAnswers("deleting the rules", "director director")
	h.ns.Down("eth0")
	h.ns.Address("eth0", "2001:db8:11::136/64")
	h.ns.Up("eth0")
	h.awaitAnswers("a link reset and a new address", "director director")
}

func TestInterruptedMoveOfTheLocalRuleIsCompleted(t *testing.T) {
	h := newSpare(t)
	original := h.routing()
	h.do("run --once "+forwardFlags, 0)
	standIn := netlink.NewRule()
	standIn.Priority = 1
	standIn.Table = unix.RT_TABLE_LOCAL
	standIn.Protocol = unix.RTPROT_KERNEL
	h.must(h.ns.Links().RuleAdd(standIn))
	h.deleteRule(netlink.FAMILY_V4, unix.RT_TABLE_LOCAL)
	h.do("stop", 0)
	if diff := cmp.Diff(original, h.routing()); diff != "" {
		t.Errorf("the routing was not restored (-want +got):\n%s", diff)
	}
}
