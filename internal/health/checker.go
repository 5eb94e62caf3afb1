package health

import (
	"context"
	"errors"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// Checker performs checks of one type.
type Checker interface {
	// Check probes the target once, and returns nil if it is healthy. It must return when ctx ends,
	// which carries the attempt's timeout, and must be safe for concurrent use.
	//
	// Users see the error as the reason why a server is down, so it must be short and omit the
	// address and the timeout. An error that wraps ErrInconclusive does not count as a failure.
	Check(ctx context.Context, target Target) (Feedback, error)
}

// DisconnectNotifier is a Checker of the type APIServer that keeps a connection to each server between attempts.
type DisconnectNotifier interface {
	// OnDisconnect sets the function to call when such a connection ends. NewScheduler calls it before any attempt.
	OnDisconnect(func(server netip.AddrPort))
}

// Feedback is the data that a healthy target returned about itself.
type Feedback struct {
	// Weight is the weight that the target requests. It is valid if HasWeight is set.
	Weight    uint32
	HasWeight bool
	// OnTrial means that the target has failed, and passes only so that clients test it again.
	OnTrial bool
	// ValidFor postpones the next attempt, for a Checker that calls Scheduler.RecheckNode on a change.
	ValidFor time.Duration
}

// ErrInconclusive marks an error that reveals nothing about the target's health.
var ErrInconclusive = errors.New("inconclusive")

// UnconfirmedError is a failure that a new firewall rule could cause too. It must not remove all servers.
type UnconfirmedError string

// Error implements error.
func (e UnconfirmedError) Error() string { return string(e) }

// Checkers holds the Checker for each type. A probe of any other type stays Unknown, with an error.
type Checkers map[Type]Checker

// Standard returns the checkers for the types that the API offers.
func Standard() Checkers {
	checkers := Checkers{}
	for kind, parse := range parsers {
		checkers[kind] = &cachingChecker{parse: parse}
	}
	return checkers
}

// resultOf classifies what a Checker returned.
func resultOf(err error) Result {
	switch {
	case err == nil:
		return Success
	case errors.Is(err, ErrInconclusive):
		return Inconclusive
	default:
		return Failure
	}
}

// userAgent identifies the checks in a server's log.
const userAgent = "lvs-operator"

// maxQuotedBytes limits how much of a server's reply is shown to users.
const maxQuotedBytes = 60

// quoted truncates and escapes a server's text for an error message.
func quoted(text string) string {
	if len(text) > maxQuotedBytes {
		return strconv.Quote(strings.ToValidUTF8(text[:maxQuotedBytes], "")) + "..."
	}
	return strconv.Quote(text)
}
