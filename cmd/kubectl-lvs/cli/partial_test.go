package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestSilentDirectorHidesNoError(t *testing.T) {
	t.Parallel()
	c := &fakeCluster{dead: func(pod string) bool { return pod == "director-lb-2" }}
	c.intercept = func(w http.ResponseWriter, _, pod string) bool {
		if pod == "realserver-node-1" {
			http.Error(w, "the certificate has expired", http.StatusInternalServerError)
		}
		return pod == "realserver-node-1"
	}
	_, got := c.start(t, 2).run(t, 0, "status")
	if !strings.Contains(got, "the director on lb-2 did not respond within 4s\n") || !strings.Contains(got, "the certificate has expired") {
		t.Errorf("want the timeout and the error, got:\n%s", got)
	}
}

// The link carries 16 logs in 3 seconds, and 32 in 6.
func TestBugReportOverASlowLink(t *testing.T) {
	t.Parallel()
	link := time.NewTicker(38 * time.Millisecond)
	t.Cleanup(link.Stop)
	c := &fakeCluster{intercept: func(w http.ResponseWriter, resource, _ string) bool {
		for line := 0; resource == "log" && line < 5; line++ {
			<-link.C
			fmt.Fprintln(w, "A log line.")
			_ = http.NewResponseController(w).Flush()
		}
		return resource == "log"
	}}
	c.start(t, 30).lists["realservernodes"] = nil // The agents' live data is not under test.
	if _, got := c.run(t, 0, "bug-report -f "+filepath.Join(t.TempDir(), "report.tar.gz")); got != "" {
		t.Errorf("got the warnings:\n%s", got)
	}
}

func TestWhyReadsWorkingNodesOnlyOnce(t *testing.T) {
	t.Parallel()
	const nodes, directors = 110, 2
	c := new(fakeCluster).start(t, nodes)
	Run(t.Context(), []string{"why", "vs/app-0", "--kubeconfig", c.kubeconfig}, io.Discard, io.Discard)
	if forwards, _ := c.counts(); len(forwards) < nodes || len(forwards) > 2*nodes+3*directors {
		t.Errorf("one reading and one probe of %d nodes opened %d port forwards", nodes, len(forwards))
	}
}

func TestDashboardDropsAnInterruptedReading(t *testing.T) {
	t.Parallel()
	const nodes = 60
	c := (&fakeCluster{dead: func(pod string) bool { return pod == "realserver-node-0" }}).start(t, nodes)
	messages, stdout := io.Pipe()
	go func() {
		Run(t.Context(), []string{"dashboard", "--kubeconfig", c.kubeconfig}, stdout, io.Discard)
		_ = stdout.Close()
	}()
	var url string
	if _, err := fmt.Fscanf(messages, "Open %s and press Ctrl-C to stop.\n", &url); err != nil {
		t.Fatal(err)
	}
	get := func(timeout time.Duration) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url+"overview", http.NoBody)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return "", err
		}
		defer func() { _ = response.Body.Close() }()
		body, err := io.ReadAll(response.Body)
		return string(body), err
	}
	// The user reloads the page while the reading waits for the dead node.
	if _, err := get(3 * time.Second); err == nil {
		t.Fatal("the reading has not waited for the dead node")
	}
	if got, err := get(time.Minute); err != nil || strings.Contains(got, "context canceled") {
		t.Errorf("got the error %v and a response that ends with %s", err, got[max(len(got)-200, 0):])
	}
}
