package director

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowAdvertiser is behind until it is told otherwise.
type slowAdvertiser struct {
	Advertiser
	behind atomic.Bool
}

func (s *slowAdvertiser) Advertise(...netip.Addr) { s.behind.Store(true) }
func (s *slowAdvertiser) Hold(...netip.Addr)      {}
func (s *slowAdvertiser) Behind() bool            { return s.behind.Load() }

func TestATakeoverAnnouncesBeforeItChangesTheKernel(t *testing.T) {
	for name, then := range map[string]func(*slowAdvertiser){
		"all VIPs are announced":    func(s *slowAdvertiser) { s.behind.Store(false) },
		"the network takes no more": func(*slowAdvertiser) { pass(young) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTeam(t, cut(1))
				m.start("lb-1")
				pass(5 * time.Second)
				m.start("lb-2")
				pass(5 * time.Second)
				successor, slow := m.up["lb-2"], &slowAdvertiser{}
				successor.present().advertising.use(slow)
				m.stop("lb-1")
				pass(2 * judgeEvery)
				if !successor.Active(0) || successor.Status().KernelAnswers {
					t.Fatalf("lb-2 is active: %t, and its kernel answers: %t; want it to announce first", successor.Active(0), successor.Status().KernelAnswers)
				}
				then(slow)
				if pass(2 * judgeEvery); !successor.Status().KernelAnswers {
					t.Error("the kernel of the lone director does not answer")
				}
			})
		})
	}
}
