//go:build rig

package robustness

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
)

// healingTimeout allows for drains to end and for watches to resume.
const healingTimeout = 30 * time.Second

// dumpKernels returns the configuration of each host that the operator configures.
func (s *site) dumpKernels(t *testing.T) map[string][]string {
	dumps := map[string][]string{}
	for _, host := range slices.Concat(robustness.Nodes, robustness.DRHosts) {
		dumps[host] = rigtest.KernelConfiguration(t, host)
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
