package health

import "time"

// Result is the outcome of one attempt.
type Result int

// Inconclusive means that the attempt failed locally, for example for lack of file descriptors or
// ports. It is the zero value, so that an unset result changes nothing.
const (
	Inconclusive Result = iota
	Success
	Failure
)

// State is the state machine of one probe. The zero State is a target that has not been probed.
type State struct {
	Status Status
	// Successes and Failures count consecutive results. One of them is always zero.
	Successes, Failures int
}

// Step returns the state after a result, and the delay from the start of this attempt to the start
// of the next.
//
//   - FailureThreshold consecutive failures mark a server Down, whether it was Up or Unknown. Until
//     then it keeps its status and is retried after RetryInterval.
//   - SuccessThreshold consecutive successes mark a server Up, whether it was Down or Unknown. They
//     are Interval apart, so that a recovered server must prove stable.
//   - One opposite result resets the count.
//   - A server that is Down is probed every Interval, as in keepalived 2.3.3 and later (earlier
//     versions keep using delay_before_retry).
//   - An inconclusive attempt changes nothing and is retried after RetryInterval.
//
// A keepalived TCP_CHECK with delay_loop d, retry r and delay_before_retry b corresponds to
// Interval d, FailureThreshold r+1, RetryInterval b and SuccessThreshold 1, with two differences.
// keepalived measures delays from the end of an attempt, so it detects a black hole later. It also
// removes a server that was never up at the first failure, whereas Unknown needs FailureThreshold
// failures here.
//
// Thresholds below 1 count as 1. A state can be carried over to another schedule, because the
// status changes only with a result.
func Step(state State, result Result, schedule Schedule) (next State, delay time.Duration) {
	switch result {
	case Success:
		state.Successes, state.Failures = min(state.Successes+1, maxCount), 0
		if state.Successes >= schedule.SuccessThreshold {
			state.Status = Up
		}
		return state, schedule.Interval
	case Failure:
		state.Successes, state.Failures = 0, min(state.Failures+1, maxCount)
		if state.Failures >= schedule.FailureThreshold {
			state.Status = Down
		}
		if state.Status == Down {
			return state, schedule.Interval
		}
	case Inconclusive:
	}
	return state, schedule.RetryInterval
}

// maxCount prevents an overflow in a long-running process. It exceeds every threshold of the API.
const maxCount = 1 << 20
