//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

// TestWithoutIPv6 follows the README on hardened nodes. One has no IPv6 in its kernel, and the other has the sysctl
// disable_ipv6 on every interface. Each is the active director for a time. The test also covers the production
// checklist's size of the connection table, which needs a kubelet too, and the flow cache without IPv6.
func TestWithoutIPv6(t *testing.T) {
	nodes := smokeNodes()
	nodes.KernelParameters = map[string]string{director1: "ipv6.disable=1", director2: "ipv6.disable_ipv6=1"}
	s := &smoke{suite: newLab(t, nodes), helmFlags: []string{"--set", "director.connectionTableBits=16," + cacheValue}}
	s.beforeInstall = s.resetIPVSModule
	s.step(t, "install", s.install)
	s.step(t, "expose", s.expose)
	t.Run("the flow cache is attached", func(t *testing.T) { s.awaitFlowCache(t) })
	s.step(t, "no node has IPv6", func(t *testing.T) {
		for _, node := range []string{director1, director2} {
			if addresses := s.run(t, node, "ip", "-o", "address"); strings.Contains(addresses, "inet6") {
				t.Errorf("%s has IPv6 addresses:\n%s", node, addresses)
			}
		}
	})
	t.Run("the connection table has the chart's size", func(t *testing.T) {
		for _, node := range []string{director1, director2} {
			if table := s.run(t, node, "ipvsadm", "-Ln"); !strings.Contains(table, "size=65536") {
				t.Errorf("%s has another size than 65536:\n%s", node, table)
			}
		}
	})
	t.Run("no program logs a failure", s.wantNoAddressFamilyErrors)
	s.step(t, "the active director loses power", s.cutPower)
	s.step(t, "its node returns", s.restorePower)
	s.step(t, "uninstall", s.uninstall)
}

// resetIPVSModule unloads ip_vs, which the test's own ipvsadm has loaded. It also lets the lab's
// modprobe read /run/modprobe.d: unlike kmod, BusyBox reads only /etc/modprobe.d.
func (s *smoke) resetIPVSModule(t *testing.T) {
	for _, node := range []string{director1, director2} {
		s.run(t, node, "rmmod", "ip_vs")
		s.run(t, node, "mkdir", "-p", "/run/modprobe.d", "/etc/modprobe.d")
		s.run(t, node, "mount", "--bind", "/run/modprobe.d", "/etc/modprobe.d")
	}
}

// wantNoAddressFamilyErrors looks for the kernel's answers to requests that need IPv6.
func (s *smoke) wantNoAddressFamilyErrors(t *testing.T) {
	for _, node := range []string{director1, director2} {
		logs := s.run(t, node, "sh", "-c", "cat /var/log/pods/lvs-operator-system_*/*/*.log")
		for line := range strings.Lines(logs) {
			for _, failure := range []string{"not supported", "invalid argument", "permission denied", "ipv6/"} {
				if strings.Contains(line, failure) {
					t.Errorf("%s logs: %s", node, line)
				}
			}
		}
	}
}
