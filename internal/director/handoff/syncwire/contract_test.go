package syncwire_test

import (
	"testing"
	"testing/synctest"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
)

// The kernel tests of package kernel run the same contract on IPVS.
func TestFakeKernelKeepsTheContract(t *testing.T) {
	for _, addresses := range [][3]string{{"192.0.2.1", "10.0.0.7", "10.0.0.8"}, {"2001:db8::1", "fd00::7", "fd00::8"}} {
		synctest.Test(t, func(t *testing.T) {
			k := new(syncwiretest.Network).NewKernel()
			subject := syncwiretest.Subject{Program: k.Program, MarkOf: k.MarkOf, Send: k.SendToKernel, Entries: k.Entries}
			syncwiretest.Contract(t, subject, addresses[0], addresses[1], addresses[2])
		})
	}
}
