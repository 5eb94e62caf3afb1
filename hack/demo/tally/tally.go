// Package tally defines how both demos count their client's requests, and explains that to the user.
package tally

import (
	"context"
	"fmt"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
)

// Rule tells the user which requests count as failed.
var Rule = fmt.Sprintf("A request fails if it is refused or takes more than %.1f s. If it only seems to wait for the emulator, it may take %.1f s.",
	load.Timeout.Seconds(), (load.Timeout + load.EmulationStall).Seconds())

// Client sends requests to one address, and counts them by Rule. Its fields are those of load.Options.
type Client struct {
	Address        string
	Dial           load.Dial
	WatchForStalls func() (end func() load.Stall)
}

func (c Client) options(rate int) load.Options {
	return load.Options{Address: c.Address, Rate: rate, MaxStall: load.EmulationStall, WatchForStalls: c.WatchForStalls, Dial: c.Dial}
}

// Trial is the outcome of the requests that measure the machine's speed.
type Trial struct {
	// Rate is a quarter of the rate of consecutive answers, so that the client does not itself starve
	// the emulated hosts. A failure lowers it only if overload may be the cause. It is 0 if no request was answered.
	Rate int
	// Summary must be reported, because these are the first requests to a VIP that claims to be ready.
	Summary load.Summary
}

// Try measures the number of connections a second that this machine sustains now.
func (c Client) Try(ctx context.Context) Trial {
	const requests, headroom = 50, 4
	results := load.Serially(ctx, c.options(0), requests)
	trial := Trial{Summary: load.Summarize(results)}
	var answering time.Duration
	for _, result := range results {
		if result.Err == nil || result.Overloaded {
			answering += result.Took
		}
	}
	if answering > 0 {
		trial.Rate = int(float64(requests-trial.Summary.Failed) / answering.Seconds() / headroom)
	}
	return trial
}

// Start opens rate connections a second. Read the results with Await, because a lost request can
// take seconds to fail.
func (c Client) Start(ctx context.Context, rate int) (recorder *load.Recorder, wait func()) {
	return load.Start(ctx, c.options(rate))
}

// Overload returns a paragraph about the fields of a load.Summary with these names, or nothing if they are zero.
func Overload(overloaded, late int) string {
	if overloaded == 0 {
		return ""
	}
	return fmt.Sprintf("\nThis machine seems overloaded: %d of the requests took more than %.1f s, and %d of those do not count as failed, because they only seemed to wait for the emulator.\n"+
		"Overload also causes retransmissions and delays takeovers, so it may explain failures and outages above. Repeat the demo on an idle machine.\n",
		overloaded, load.Timeout.Seconds(), late)
}
