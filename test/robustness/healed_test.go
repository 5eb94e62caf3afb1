//go:build rig

package robustness

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

// healingTimeout allows for drains to end and for watches to resume.
const healingTimeout = 30 * time.Second

// dumpScript prints the state of a host that depends neither on its role nor on its traffic.
const dumpScript = `
ipvsadm -Sn; ipvsadm -L --daemon
ip -o address | awk '$4 !~ /^fe80/ {print $2, $4}'
ip route show table all | grep -v 'fe80::[0-9a-f:]* dev.*local'
cd /proc/sys/net/ipv4; grep . conf/*/arp_ignore conf/*/arp_announce conf/*/rp_filter conf/*/accept_local vs/expire* vs/sloppy*
nft -s list ruleset | awk '
	/^table/ {skip = $3 !~ /^lvs-operator/ || $2 == "netdev" || $2 != "inet" && $3 == "lvs-operator"}
	/^\t(set|map|chain) / {part = $2}
	!skip && part !~ /^(handshake|unknown|young)/ {gsub(/elements = |[{}\t]/, ""); gsub(/, */, "\n" part " "); print part, $0}'
`

// dumpKernels returns the sorted lines of dumpScript for each host that the operator configures.
func (s *site) dumpKernels(t *testing.T) map[string][]string {
	dumps := map[string][]string{}
	for _, host := range slices.Concat(robustness.Nodes, robustness.DRHosts) {
		var lines []string
		for line := range strings.Lines(rigtest.Sh(t, host, dumpScript)) {
			if fields := strings.Fields(line); !strings.Contains(line, " table inet ") && !strings.Contains(line, " table ip") && (len(fields) > 1 || strings.Contains(line, "/")) {
				lines = append(lines, strings.Join(fields, " "))
			}
		}
		slices.Sort(lines)
		dumps[host] = lines
	}
	return dumps
}

// afterHealing returns how the site differs from a fresh one.
func (s *site) afterHealing(t *testing.T, fresh map[string][]string) (problems []string) {
	deadline := time.Now().Add(healingTimeout)
	diff := cmp.Diff(fresh, s.dumpKernels(t))
	for diff != "" && time.Now().Before(deadline) {
		time.Sleep(15 * time.Second)
		diff = cmp.Diff(fresh, s.dumpKernels(t))
	}
	if diff != "" {
		problems = append(problems, "the kernels differ (-fresh +healed):\n"+diff)
	}
	vip, want := vips[robustness.DR][0], 1
	if *racks {
		vip, want = vips[robustness.Racks][0], 0
	}
	if macs := rigtest.Announcers(t, network.Client, "eth0", vip); len(macs) != want {
		problems = append(problems, fmt.Sprintf("the hosts %v answer ARP for a VIP, want %d", macs, want))
	}
	return problems
}
