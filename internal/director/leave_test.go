package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
)

// The kernel batches connection sync, and until the batch is sent the successor relays unknown
// connections to this node.
func TestCleanupWaitsForConnectionSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := pair(t, &fakeLeases{})
		var restored time.Time
		first.node.Script(func(c kernelCall) kernelFault {
			if c.Method == "Restore" {
				restored = time.Now()
			}
			return kernelWorks
		})
		left := make(chan error, 1)
		go func() { left <- first.Leave(t.Context()) }()
		for range 100 {
			advance(10 * time.Millisecond)
			if second.leads(0) {
				break
			}
		}
		taken := time.Now()
		if err := <-left; err != nil || !second.leads(0) {
			t.Fatalf("Leave() = %v, successor active: %t", err, second.leads(0))
		}
		if took := restored.Sub(taken); took < 2*time.Second || took > handoff.SyncDelay+time.Second {
			t.Errorf("cleaned up %s after the takeover, want about %s", took, handoff.SyncDelay)
		}
	})
}
