// Memory use and latency mean nothing under the race detector or in an emulated guest.

//go:build !race && !kernel

package health

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// serversVariable passes the addresses of the parent's servers to the child process.
const serversVariable = "HEALTH_TEST_SERVERS"

// TestHostileChecksFitTheChartsMemoryLimit runs the scheduler in a child process. Three namespaces each have 2,000
// probes of a server that sends as much as is allowed and then stalls.
func TestHostileChecksFitTheChartsMemoryLimit(t *testing.T) {
	var headers strings.Builder
	for i := 0; headers.Len() < maxHeaderBytes-100; i++ {
		fmt.Fprintf(&headers, "%s:\n", strconv.FormatInt(int64(i), 36))
	}
	long := strings.Repeat("x", maxBodyBytes-1)
	for name, test := range map[string]struct {
		check v1alpha1.HealthCheck
		reply string
	}{
		"bodies":   {body(v1alpha1.HTTPBody{Contains: "ok"}), "HTTP/1.1 200 OK\r\n\r\n" + long},
		"headers":  {page(v1alpha1.HTTPCheck{}), "HTTP/1.1 200 OK\r\n" + headers.String()},
		"patterns": {body(v1alpha1.HTTPBody{Matches: strings.Repeat("x{999}", 4) + "[yz]"}), fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(long), long)},
		"TLS":      {v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckHTTP, TLS: &v1alpha1.TLSCheck{}}, ""},
		"gRPC":     {v1alpha1.HealthCheck{Type: v1alpha1.HealthCheckGRPC}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			if hostile, healthy, isChild := strings.Cut(os.Getenv(serversVariable), " "); isChild {
				runBesideHostileChecks(t, test.check, hostile, healthy)
				return
			}
			healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
			defer healthy.Close()
			limit, request := agentMemory(t)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			child := exec.CommandContext(ctx, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
			child.Env = append(os.Environ(), "GOGC=100", fmt.Sprint("GOMEMLIMIT=", limit),
				serversVariable+"="+stallingServer(t, test.reply)+" "+healthy.Listener.Addr().String())
			output, err := child.CombinedOutput()
			found := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(output)
			if err != nil || found == nil {
				t.Errorf("the child process failed: %v\n%s", err, output)
			}
			if found == nil {
				return
			}
			peak, _ := strconv.ParseInt(string(found[1]), 10, 64)
			t.Logf("peak RSS: %d MiB", peak>>10)
			// The request stands for the rest of the agent.
			if peak<<10 > limit-request {
				t.Errorf("peak RSS is %d MiB; the limit of %d MiB leaves %d MiB for checks", peak>>10, limit>>20, (limit-request)>>20)
			}
		})
	}
}

func runBesideHostileChecks(t *testing.T, check v1alpha1.HealthCheck, hostile, healthy string) {
	s := NewScheduler(Options{Checkers: Standard()})
	defer s.Close()
	for id := range 3 {
		namespace := fmt.Sprint("hostile-", id)
		s.SetForNamespaces(namespace, manyProbes(targetFor(t, hostile, check), namespace, id, 2000))
	}
	time.Sleep(time.Second)
	victim := Probe{targetFor(t, healthy, body(v1alpha1.HTTPBody{Matches: "ok"})), stalling}
	s.SetForNamespaces("victim", map[Probe]string{victim: "victim"})
	// An attempt must pass within the API's default interval, at all times.
	passed := time.Now()
	for end := passed.Add(3 * time.Second); time.Now().Before(end) && !t.Failed(); time.Sleep(10 * time.Millisecond) {
		report := s.Report(victim)
		if report.LastError == "" && report.LastAttempt.After(passed) {
			passed = report.LastAttempt
		}
		if time.Since(passed) > 2*time.Second {
			t.Errorf("the other namespace's check has not passed for 2 s: %+v", report)
		}
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", regexp.MustCompile(`VmHWM.*`).Find(status))
}

// stallingServer sends the reply on every connection and then keeps it open.
func stallingServer(t *testing.T, reply string) string {
	t.Helper()
	listener, data := listen(t), []byte(reply)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func(conn net.Conn) {
				defer func() { _ = conn.Close() }()
				_, _ = conn.Write(data)
				_, _ = io.Copy(io.Discard, conn)
			}(conn)
		}
	}()
	return listener.Addr().String()
}

// agentMemory returns the chart's defaults for the agent, which has the lower limit of the programs that run checks.
func agentMemory(t *testing.T) (limit, request int64) {
	t.Helper()
	text, err := os.ReadFile("../../charts/lvs-operator/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var values struct {
		Director, RealServer struct{ Resources corev1.ResourceRequirements }
	}
	if err := yaml.Unmarshal(text, &values); err != nil {
		t.Fatal(err)
	}
	agent := values.RealServer.Resources
	if agent.Limits.Memory().IsZero() || agent.Limits.Memory().Cmp(*values.Director.Resources.Limits.Memory()) > 0 {
		t.Fatalf("the agent does not have the lower memory limit: %+v", values)
	}
	return agent.Limits.Memory().Value(), agent.Requests.Memory().Value()
}
