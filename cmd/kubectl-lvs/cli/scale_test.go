package cli

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func (c *fakeCluster) run(t *testing.T, wantStatus int, command string) (stdout, stderr string) {
	t.Helper()
	var out, messages strings.Builder
	if status := Run(t.Context(), append(strings.Fields(command), "--kubeconfig", c.kubeconfig), &out, &messages); status != wantStatus {
		t.Fatalf("%s: the exit status is %d, want %d:\n%s", command, status, wantStatus, &messages)
	}
	return out.String(), messages.String()
}

func TestDrainForwardsOnlyToThePodsThatItNeeds(t *testing.T) {
	t.Parallel()
	for command, want := range map[string][]string{
		"drain node/node-1":              {"director-lb-1", "director-lb-2"},
		"drain node/node-1 --wait":       {"director-lb-1", "director-lb-2", "realserver-node-1"},
		"enable node/node-2 --wait":      {"director-lb-1", "director-lb-2", "realserver-node-2"},
		"drain pod/pod-on-node-1 --wait": {"director-lb-1", "director-lb-2", "realserver-node-1"},
	} {
		for _, onlySPDY := range []bool{false, true} {
			c := (&fakeCluster{onlySPDY: onlySPDY}).start(t, 4)
			c.run(t, 0, command+" --timeout 0s")
			got, _ := c.counts()
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s, only SPDY = %t: port forwards (-want +got):\n%s", command, onlySPDY, diff)
			}
		}
	}
}

func TestSilentNodeIsNotDrained(t *testing.T) {
	t.Parallel()
	c := (&fakeCluster{dead: func(pod string) bool { return pod == "realserver-node-1" }}).start(t, 4)
	_, got := c.run(t, 1, "drain node/node-1 --wait --timeout 0s")
	if !strings.Contains(got, "some could not be counted") || !strings.Contains(got, "the agent on node-1 did not respond within 4s") {
		t.Errorf("got the messages:\n%s", got)
	}
}

func TestRequestsAreLimited(t *testing.T) {
	t.Parallel()
	c := (&fakeCluster{delay: 2 * time.Second}).start(t, 80)
	c.run(t, 0, "status")
	if _, busy := c.counts(); busy < 2 || busy > 64 {
		t.Errorf("%d agents had a request at once, want between 2 and 64", busy)
	}
}

func TestOnlySmallClustersKeepAllSessions(t *testing.T) {
	t.Parallel()
	for nodes, wantReopened := range map[int]bool{8: false, 40: true} {
		c := new(fakeCluster).start(t, nodes)
		table, _ := c.run(t, 0, "top --all")
		if forwards, _ := c.counts(); len(forwards) > nodes+2 != wantReopened {
			t.Errorf("two readings of %d nodes and two directors opened %d port forwards", nodes, len(forwards))
		}
		if regexp.MustCompile(`pod-on-.* -\n`).MatchString(table) {
			t.Errorf("a pod has no rate:\n%s", table)
		}
	}
}

// The dead nodes occupy all slots until their timeouts, so the last node responds only if it has a timeout of its own.
func TestTopWithManySilentNodes(t *testing.T) {
	t.Parallel()
	c := (&fakeCluster{dead: func(pod string) bool { return strings.HasPrefix(pod, "realserver") && pod != "realserver-node-70" }}).start(t, 71)
	table, warnings := c.run(t, 0, "top --all")
	want := "Warning: the agent on node-0 did not respond within 4s; the same applies to " +
		"the agent on node-1, the agent on node-10, the agent on node-11, the agent on node-12 and 65 more\n"
	if diff := cmp.Diff(want, warnings); diff != "" {
		t.Errorf("warnings (-want +got):\n%s", diff)
	}
	for _, row := range []string{`node-70 +0 +0 +0 +0\n`, `node-69 +- +- +- +-\n`} {
		if !regexp.MustCompile(row).MatchString(table) {
			t.Errorf("no row matches %q:\n%s", row, table)
		}
	}
	if forwards, _ := c.counts(); len(forwards) != 3 {
		t.Errorf("two readings opened the port forwards %v, want one for each pod that responds", forwards)
	}
}

func TestBugReportHasTheAvailableLogs(t *testing.T) {
	t.Parallel()
	c := (&fakeCluster{logLines: 1, dead: func(pod string) bool { return strings.HasPrefix(pod, "realserver") }}).start(t, 4)
	c.lists["realservernodes"] = nil // Only the logs must wait for the dead nodes.
	name := filepath.Join(t.TempDir(), "report.tar.gz")
	if _, got := c.run(t, 0, "bug-report -f "+name); strings.Count(got, "\n") != 1 || !strings.Contains(got, "logs of 4 pods are missing") {
		t.Errorf("want one warning about four logs, got:\n%s", got)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	plain, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	files, archive := map[string]string{}, tar.NewReader(plain)
	for header, err := archive.Next(); err == nil; header, err = archive.Next() {
		text, _ := io.ReadAll(archive)
		files[strings.TrimPrefix(header.Name, "lvs-bug-report/")] = string(text)
	}
	for name, want := range map[string]string{
		"logs/director-lb-2.log": "A log line of director-lb-2", "missing.txt": "logs of 4 pods", "missing-logs.txt": "realserver-node-3 on node-3",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q: %q", name, want, files[name])
		}
	}
}
