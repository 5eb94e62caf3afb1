package main

import (
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

func TestReportShowsRatiosToBaselines(t *testing.T) {
	origin := harness.Origin{At: "2026-01-02T03:04:05Z", Commit: "abc", Machine: "a machine"}
	value := func(count, round int, f figure, s system, value float64) row {
		return row{VirtualServers: count, Round: round, Figure: f, System: s, Value: value, Origin: origin}
	}
	table := report([]row{
		value(10, 1, fromNothing, ipvsadm, 2), value(10, 1, fromNothing, ours, 3),
		value(10, 2, fromNothing, ours, 5), value(10, 3, fromNothing, ours, 100),
		value(10, 1, oneChange, ours, 0.1), value(500, 1, oneChange, ours, 0.25),
		value(500, 1, restart, ours, 0), value(500, 1, memory, keepalived, 1234.5),
	})
	for _, want := range []string{
		"Measured on 2026-01-02 at commit abc. Hardware: a machine.",
		"| figure | 10 | 500 |\n",
		"| from nothing | 5 s (2.5×) |  |\n",
		"| one change | 0.1 s | 0.25 s (2.5×) |\n",
		"| restart, requests lost |  | 0 |\n",
		"| keepalived: memory |  | 1234 MB |\n",
	} {
		if !strings.Contains(table, want) {
			t.Errorf("the table lacks %q:\n%s", want, table)
		}
	}
}

func TestMedian(t *testing.T) {
	for _, test := range []struct {
		values []float64
		want   float64
	}{{[]float64{3, 1, 2}, 2}, {[]float64{4, 1, 2, 3}, 2.5}, {[]float64{7}, 7}} {
		if got := median(test.values); got != test.want {
			t.Errorf("median(%v) = %v, want %v", test.values, got, test.want)
		}
	}
}
