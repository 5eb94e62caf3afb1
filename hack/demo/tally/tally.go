// Package tally defines how both demos count their client's requests, and explains that to the user.
package tally

import (
	"context"
	"fmt"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/load"
)

// Rule tells the user which requests count as failed.
var Rule = fmt.Sprintf("A request fails if it is refused, needs a retransmission and more than %.1f s, or has no answer after %.1f s.",
	load.Timeout.Seconds(), (load.Timeout + load.EmulationStall).Seconds())

// SustainableRate returns a quarter of the rate of consecutive requests, so that the client does not
// itself starve the emulated hosts.
func SustainableRate(ctx context.Context, address string, dial load.Dial) int {
	const requests, headroom = 50, 4
	client := load.SerialClient{Address: address, Timeout: load.EmulationStall, Dial: dial}
	began := time.Now()
	client.Send(ctx, requests)
	return int(requests / time.Since(began).Seconds() / headroom)
}

// Start opens rate connections a second, and counts them by Rule. Read the results with Await,
// because a lost request can take seconds to fail.
func Start(ctx context.Context, address string, rate int, dial load.Dial) (recorder *load.Recorder, wait func()) {
	return load.Start(ctx, load.Options{Address: address, Rate: rate, MaxStall: load.EmulationStall, Dial: dial})
}

// Overload returns a paragraph about the given number of late answers, or nothing if there were none.
func Overload(late int) string {
	if late == 0 {
		return ""
	}
	return fmt.Sprintf("\nThis machine was overloaded: %d of the answers took more than %.1f s without a retransmission. They do not count as failed.\n"+
		"Overload also causes retransmissions and delays takeovers, so it may explain failures and outages above. Repeat the demo on an idle machine.\n",
		late, load.Timeout.Seconds())
}
