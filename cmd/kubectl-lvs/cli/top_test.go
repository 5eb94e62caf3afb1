package cli

import (
	"context"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestCachedColumn(t *testing.T) {
	at := func(seconds int64, packets uint64, cached *telemetry.Volume) *overview.Overview {
		pod := telemetry.Server{Via: netip.MustParseAddr("192.0.2.31"), Traffic: &telemetry.Traffic{Received: telemetry.Volume{Packets: packets}, Cached: cached}}
		responses := map[cluster.Reporter]time.Time{{Component: cluster.Agent}: time.Unix(seconds, 0)}
		return &overview.Overview{Responses: responses, Ports: []overview.Port{{Servers: []overview.Server{{Server: pod}}}}}
	}
	for name, tc := range map[string]struct {
		before, after *telemetry.Volume
		want          string
	}{
		"no cache":   {nil, nil, ""},
		"first hits": {nil, &telemetry.Volume{Packets: 50}, " 25%"},
		"steady":     {&telemetry.Volume{Packets: 50}, &telemetry.Volume{Packets: 200}, " 75%"},
		"reset":      {&telemetry.Volume{Packets: 50}, &telemetry.Volume{Packets: 10}, " 0%"},
	} {
		o := at(2, 300, tc.after)
		o.AddRates(at(0, 100, tc.before))
		var out strings.Builder
		printTop(&out, o, true)
		if got := out.String(); strings.Contains(got, "CACHED") != (tc.want != "") || !strings.HasSuffix(got, tc.want+"\n") {
			t.Errorf("%s: want the share %q, got:\n%s", name, tc.want, got)
		}
	}
}

// tableCounter is an output that reports the number of tables that have begun.
type tableCounter struct {
	text    strings.Builder
	onWrite func(tables int)
}

func (c *tableCounter) Write(p []byte) (int, error) {
	c.text.Write(p)
	c.onWrite(strings.Count(c.text.String(), "ADDRESS"))
	return len(p), nil
}

// watchTop interrupts top --watch after some tables, and returns the last one. It counts the tables in shown.
func (c *fakeCluster) watchTop(t *testing.T, tables int, shown *atomic.Int64) (last, warnings string) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out := &tableCounter{onWrite: func(begun int) {
		if shown.Store(int64(begun)); begun >= tables {
			interrupt()
		}
	}}
	var messages strings.Builder
	if status := Run(ctx, []string{"top", "--watch", "--all", "--request-timeout", "1m", "--kubeconfig", c.kubeconfig}, out, &messages); status != 0 {
		t.Fatalf("the exit status is %d, want 0:\n%s", status, &messages)
	}
	text := out.text.String()
	return text[max(strings.LastIndex(text, "ADDRESS"), 0):], messages.String()
}

func TestTopWatchStartsWithTheRatesOfPods(t *testing.T) {
	t.Parallel()
	table, _ := new(fakeCluster).start(t, 1).watchTop(t, 1, new(atomic.Int64))
	if !regexp.MustCompile(`pod-on-node-0 +node-0 +0 +0 +0 +0\n`).MatchString(table) {
		t.Errorf("the pod has no rates in the first table:\n%s", table)
	}
}

func TestTopWatchReadsAnAgentThatHasRecovered(t *testing.T) {
	t.Parallel()
	var shown atomic.Int64
	c := &fakeCluster{intercept: func(w http.ResponseWriter, _, pod string) bool {
		return pod == "realserver-node-1" && shown.Load() == 0 && failWith(w, "the kubelet is starting")
	}}
	table, warnings := c.start(t, 2).watchTop(t, 2, &shown)
	if !regexp.MustCompile(`pod-on-node-1 +node-1 +0 `).MatchString(table) {
		t.Errorf("the second table lacks the connections of the pod on node-1:\n%s", table)
	}
	if strings.Count(warnings, "Warning:") != 1 {
		t.Errorf("want a warning only for the first table, got:\n%s", warnings)
	}
}
