//go:build rig

package rig

import (
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// The bounds of docs/concepts/guarantees.md.
const (
	// takeoverBound is for a director that loses power or its link.
	takeoverBound = time.Second
	// serverBound is for a real server that dies.
	serverBound = 5 * time.Second
	// electionBound is for a director that fails while the API server is unavailable.
	electionBound = 10 * time.Second
)

// maxOutage is how long any recovery may take while a slow host withholds CPU time from the guest.
const maxOutage = 10 * time.Second

// guaranteed returns the limit for a recovery: its bound in virtual time, and otherwise maxOutage.
func guaranteed(bound time.Duration) time.Duration {
	if rigtest.VirtualTime() {
		return bound
	}
	return maxOutage
}
