package main

import (
	"io"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
)

func TestCellSubtractsTheDirectPathBeforeItDivides(t *testing.T) {
	var s samples
	for path, rounds := range map[string][]int64{"direct": {1000}, plan.Bare: {1400}, "dr": {9000, 1500, 1490}} {
		for _, instructions := range rounds {
			for _, workload := range []plan.Workload{plan.Exchange, plan.Foreign} {
				s = append(s,
					plan.Sample{Path: path, Workload: workload, Family: plan.IPv4, Instructions: instructions},
					plan.Sample{Path: path, Workload: workload, Family: plan.IPv6, Instructions: 2 * instructions})
			}
		}
	}
	for workload, want := range map[plan.Workload]string{
		plan.Exchange: "500 (1.25×) / 1000 (1.25×)", plan.Foreign: "500 / 1000", plan.Datagram: "not supported",
	} {
		if got := s.cell("dr", workload); got != want {
			t.Errorf("cell(%s) = %q, want %q", workload, got, want)
		}
	}
}

func TestHTTPTablesIncludeNginxAndCompareAStandbyWithKubeProxy(t *testing.T) {
	c := plan.HTTPCases()[0]
	got := httpSamples{
		{Path: "direct", Case: c, All: 50_000},
		{Path: "proxy", Case: c, All: 80_000, Announcer: 20_000},
		{Path: "node-standby", Case: c, All: 100_000, Announcer: 10_000},
	}.tables(plan.Paths())
	for _, want := range []string{"no load balancer | 50.0 |", "standby** | 100.0 (1.25×) |", "standby** | 10.0 (0.50×) |"} {
		if !strings.Contains(got, want) {
			t.Errorf("the tables lack %q:\n%s", want, got)
		}
	}
}

func TestHTTPTablesCompareOurAnnouncerInAClusterWithKeepalivedThere(t *testing.T) {
	c := plan.HTTPCases()[0]
	o, err := parse([]string{"--http"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	got := httpSamples{
		{Path: plan.Bare, Case: c, Announcer: 5_000},
		{Path: "cluster-dr", Case: c, Announcer: 12_000},
		{Path: "cluster-keepalived", Case: c, Announcer: 15_000},
	}.tables(o.selected())
	for _, want := range []string{"cluster: **ours, DR** | 12.0 (0.80×) |", "cluster: keepalived | 15.0 |"} {
		if !strings.Contains(got, want) {
			t.Errorf("the tables lack %q:\n%s", want, got)
		}
	}
}
