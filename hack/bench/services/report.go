package main

import (
	"fmt"
	"strings"
)

// row is what the client observed during an event.
type row struct {
	Event    string `json:"event"`
	Requests int    `json:"requests"`
	Failed   int    `json:"failed"`
	// OutageMs is the longest time without a response. FailingMs is the time from the first failure to the
	// recovery.
	OutageMs  int64 `json:"outageMs"`
	FailingMs int64 `json:"failingMs"`
	// Held connections were open before the event, and Survived still worked after it.
	Held     int `json:"held"`
	Survived int `json:"lived"`
}

// result holds the measurements of one load balancer.
type result struct {
	Commit string `json:"commit"`
	// At is the date of the measurement.
	At         string `json:"at"`
	PodShares  string `json:"podShares"`
	ClientSeen string `json:"clientSeen"`
	Events     []row  `json:"events"`
}

type results map[string]result

// table returns the results as Markdown.
func (r results) table() string {
	var text strings.Builder
	line := func(label string, cell func(result) string) {
		fmt.Fprintf(&text, "| %s |", label)
		for _, name := range []string{metalLB, ours} {
			value := "not measured"
			if found, measured := r[name]; measured {
				value = cell(found)
			}
			fmt.Fprintf(&text, " %s |", value)
		}
		text.WriteString("\n")
	}
	fmt.Fprintf(&text, "MetalLB was measured on %s, and lvs-operator at commit %s on %s.\n\n| | MetalLB | lvs-operator |\n|---|---|---|\n",
		r[metalLB].At, r[ours].Commit, r[ours].At)
	line("source address seen by pods", func(res result) string { return res.ClientSeen })
	line("connections per pod (4 pods)", func(res result) string { return res.PodShares })
	for i, event := range r[ours].Events {
		line(event.Event, func(res result) string {
			if i >= len(res.Events) {
				return ""
			}
			e := res.Events[i]
			return fmt.Sprintf("%d of %d failed, within %.1f s; %d of %d open connections survived", e.Failed, e.Requests, float64(e.FailingMs)/1000, e.Survived, e.Held)
		})
	}
	return text.String()
}
