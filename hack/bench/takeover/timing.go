package main

import (
	"fmt"
	"strings"
	"time"
)

// stopwatch records the duration of each phase of a round.
type stopwatch struct {
	last time.Time
	laps []string
}

func (s *stopwatch) lap(phase string) {
	now := time.Now()
	s.laps = append(s.laps, fmt.Sprintf("%s %.1f s", phase, now.Sub(s.last).Seconds()))
	s.last = now
}

func (s *stopwatch) String() string { return strings.Join(s.laps, ", ") }

// defaultOverhead estimates the setup and cleanup time of a kind of round that has not run yet.
const defaultOverhead = 40 * time.Second

// estimates holds the longest duration of each kind of round. Its keys have no round number.
type estimates map[round]time.Duration

func (e estimates) record(r round, duration time.Duration) {
	r.Round = 0
	e[r] = max(e[r], duration)
}

func (e estimates) of(r round) time.Duration {
	r.Round = 0
	if duration, found := e[r]; found {
		return duration
	}
	return defaultOverhead + r.Event.MaxDuration()
}
