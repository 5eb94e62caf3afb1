package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

func TestKernelTimeoutsMoveVIPsOnlyIfPersistent(t *testing.T) {
	for name, tc := range map[string]struct {
		guardDeleted bool
		lasts        time.Duration
		holder       string
	}{
		"for less than a minute":      {false, 50 * time.Second, "lb-1"},
		"for more than a minute":      {false, 70 * time.Second, "lb-2"},
		"after the guard was deleted": {true, 3 * time.Second, "lb-2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &fakeLeases{}
				first, _ := pair(t, l)
				timedOut := make(chan struct{}, 1000)
				first.node.Err = netns.ErrLostReply
				first.node.Script(func(c kernelCall) kernelFault {
					if c.Method != "Prepare" {
						return kernelWorks
					}
					timedOut <- struct{}{}
					return kernelFails
				})
				if tc.guardDeleted {
					Repairs{first.Director}.RepairNode()
				}
				<-timedOut
				advance(tc.lasts)
				if l.holder() != tc.holder {
					t.Errorf("the holder is %q, want %q", l.holder(), tc.holder)
				}
			})
		})
	}
}
