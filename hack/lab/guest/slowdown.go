package guest

import (
	"fmt"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// fakeTimeLibrary is the thread-safe build of libfaketime.
const fakeTimeLibrary = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"

// Slowdown is the number of real seconds in one second of an emulated guest's clock. Timers then
// cost the host less CPU time, and the guest runs more instructions before a deadline. 0 and 1 mean
// real time. It has no effect with KVM, whose clocks are not QEMU's.
type Slowdown int

// Packages returns the Debian packages that Environment needs.
func (s Slowdown) Packages() []machine.Need {
	if s <= 1 {
		return nil
	}
	return []machine.Need{{File: fakeTimeLibrary, Package: "libfaketime"}}
}

// Environment returns the variables to add to QEMU's environment. QEMU derives all emulated timers
// from the host's monotonic clock, and the guest calibrates its TSC against them.
func (s Slowdown) Environment() []string {
	if s <= 1 {
		return nil
	}
	return []string{"LD_PRELOAD=" + fakeTimeLibrary, fmt.Sprintf("FAKETIME=+0 x%f", 1/float64(s))}
}
