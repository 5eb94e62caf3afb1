package load

import (
	"errors"
	"strings"
	"testing"
	"time"
)

// disturbance changes a request that starts at the given time into the run.
type disturbance func(at time.Duration, r *Result)

// failing makes requests time out between two seconds of the run.
func failing(from, to time.Duration) disturbance {
	return func(at time.Duration, r *Result) {
		if at >= from*time.Second && at < to*time.Second {
			r.Took, r.Err = Timeout, errors.New("timed out")
		}
	}
}

// stalled holds all answers back between two seconds of the run.
func stalled(from, to time.Duration) disturbance {
	return func(at time.Duration, r *Result) {
		if at >= from*time.Second && at < to*time.Second {
			r.Took += to*time.Second - at
		}
	}
}

// series returns the requests of a run of 1,000 s.
func series(interval time.Duration, disturbances ...disturbance) []Result {
	var results []Result
	for at := time.Duration(0); at < 1000*time.Second; at += interval {
		r := Result{Start: time.Unix(0, 0).Add(at), Took: 10 * time.Millisecond}
		for _, disturb := range disturbances {
			disturb(at, &r)
		}
		results = append(results, r)
	}
	return results
}

func TestCompare(t *testing.T) {
	const controlInterval = 500 * time.Millisecond
	vip := func(d ...disturbance) []Result { return series(100*time.Millisecond, d...) }
	control := func(d ...disturbance) []Result { return series(controlInterval, d...) }
	retransmits := func(at time.Duration, r *Result) {
		if at%(5*time.Second) == 0 {
			r.Took += time.Second
		}
	}
	for name, tc := range map[string]struct {
		vip, control  []Result
		lost, excused int
		err           string
	}{
		"no loss":                              {vip: vip(), control: control()},
		"both paths stall":                     {vip: vip(stalled(10, 30)), control: control(stalled(10, 30)), excused: 192},
		"both paths fail":                      {vip: vip(failing(10, 30)), control: control(failing(10, 30)), excused: 200},
		"a short loss":                         {vip: vip(failing(10, 11)), control: control(), lost: 10},
		"an outage":                            {vip: vip(failing(10, 15)), control: control(), lost: 50, err: "did not answer for 5.8s"},
		"an outage that late answers hide":     {vip: vip(stalled(10, 15)), control: control(), lost: 42, err: "did not answer for 5.01s"},
		"the control stalls at another time":   {vip: vip(failing(10, 15)), control: control(stalled(50, 90)), lost: 50, err: "did not answer"},
		"the control explains only the start":  {vip: vip(stalled(10, 20)), control: control(stalled(10, 12)), lost: 92, err: "did not answer"},
		"one request in 50 needs a second SYN": {vip: vip(retransmits), control: control(), lost: 200, err: "want at most 100"},
		"the control never works":              {vip: vip(), control: control(failing(0, 1000)), err: "inconclusive"},
		"the control mostly fails":             {vip: vip(), control: control(failing(0, 800)), err: "inconclusive"},
		"no control":                           {vip: vip(), err: "inconclusive"},
		"no requests":                          {control: control(), err: "inconclusive"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Compare(Control{tc.control, controlInterval}, Limits{Late: Timeout, Share: 0.01, Gap: 3 * time.Second}, tc.vip)
			if got.Lost != tc.lost || got.Excused != tc.excused {
				t.Errorf("%s; want %d lost and %d excused", got, tc.lost, tc.excused)
			}
			if (err == nil) != (tc.err == "") || err != nil && !strings.Contains(err.Error(), tc.err) {
				t.Errorf("the error is %v, want %q", err, tc.err)
			}
		})
	}
}

func TestCompareFindsAnOutageOfOneAddressAmongMany(t *testing.T) {
	addresses := [][]Result{series(time.Second, failing(10, 25))}
	for range 19 {
		addresses = append(addresses, series(time.Second))
	}
	got, err := Compare(Control{series(time.Second), time.Second}, Limits{Late: Timeout, Share: 0.02, Gap: 10 * time.Second}, addresses...)
	if err == nil || got.Gap != 14*time.Second+Timeout || got.Requests != 20_000 {
		t.Errorf("%s; the error is %v", got, err)
	}
}
