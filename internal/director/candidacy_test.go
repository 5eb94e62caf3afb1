package director

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
)

func TestLinkDownIsReportedInsteadOfTheErrorThatItCauses(t *testing.T) {
	for _, tc := range []struct {
		up   bool
		err  error
		want Wait
	}{
		{false, syscall.ENETDOWN, WaitingForLink},
		{true, syscall.ENETDOWN, WaitingForNode},
		{false, syscall.EPERM, WaitingForNode},
	} {
		view := &state.View{
			Host:  state.Host{Err: fmt.Errorf("adding a route: %w", tc.err)},
			Links: []state.Link{{Link: netdev.Link{Up: tc.up, Running: tc.up}}},
		}
		if got := new(candidacy).waiting(view, true, true); got.For != tc.want {
			t.Errorf("up = %t, %v: got %+v, want %d", tc.up, tc.err, got, tc.want)
		}
	}
}
