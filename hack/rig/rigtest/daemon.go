package rigtest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// probeInterval is the period of the chart's readiness probe.
const probeInterval = 2 * time.Second

// Daemon is one of the operator's programs on a node, together with its Pod object. It does the
// kubelet's part, except that only the test restarts a process.
type Daemon struct {
	// Flags are added to the command line, and Program replaces its first word if it is set.
	Flags   []string
	Program string
	// Env has further variables, as NAME=VALUE.
	Env []string

	node                    *Node
	component               string
	metricsPort, healthPort int
	command                 func(*corev1.Pod) []string

	pod         *corev1.Pod
	process     *network.Process
	cancelProbe func()
	// startedEarly is set for an agent that runs only because of the flag -flow-cache.
	startedEarly bool
}

// Start starts the process. It creates a pod first, unless the process was killed in an existing one.
func (d *Daemon) Start(t *testing.T) {
	t.Helper()
	if agent := d.node.Agent; *flowCache && d == d.node.Director && agent.process == nil {
		agent.Start(t)
		agent.startedEarly = true
	}
	if d.startedEarly && !exited(d.process) {
		d.startedEarly = false
		return
	}
	if d.pod == nil {
		d.pod = objects.OperatorPod(d.component, d.node.Host)
		Must(t, d.node.api.AddPod(context.Background(), d.pod))
	}
	// The chart sets these, so that a program notices a silent API server.
	env := []string{"env", "HTTP2_READ_IDLE_TIMEOUT_SECONDS=5", "HTTP2_PING_TIMEOUT_SECONDS=5"}
	env = append(env, d.Env...)
	command := slices.Concat(env, d.command(d.pod), []string{fmt.Sprintf("--metrics-bind-address=:%d", d.metricsPort)}, d.Flags)
	command[len(env)] = cmp.Or(d.Program, command[len(env)])
	if d == d.node.Director {
		command = append(d.node.withBootID(t), command...)
	}
	var err error
	d.process, err = network.Start(d.node.Name, d.node.Name+"-"+d.component, command...)
	Must(t, err)
	d.stopProbe()
	ctx, cancel := context.WithCancel(context.Background())
	var probing sync.WaitGroup
	pod := d.pod
	probing.Go(func() { d.probe(ctx, pod) })
	d.cancelProbe = func() { cancel(); probing.Wait() }
}

// PID returns the ID of the process that was started last.
func (d *Daemon) PID() int { return d.process.PID }

// probe copies the readiness of the process into its pod. Like the kubelet, it tolerates two
// failures in a row from a process that was ready.
func (d *Daemon) probe(ctx context.Context, pod *corev1.Pod) {
	const failureThreshold = 3
	var written corev1.ConditionStatus
	for failures := failureThreshold; ctx.Err() == nil; {
		failures++
		if d.Ready(ctx) == nil {
			failures = 0
		}
		status, interval := corev1.ConditionTrue, probeInterval
		if failures >= failureThreshold {
			status, interval = corev1.ConditionFalse, pollInterval
		}
		if status != written && d.node.api.SetPodReady(ctx, pod, status) == nil {
			written = status
		}
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
}

func (d *Daemon) stopProbe() {
	if d.cancelProbe != nil {
		d.cancelProbe()
	}
}

func (d *Daemon) get(ctx context.Context, port int, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	body, err := fetch(ctx, d.node.Name, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d%s", port, path))
	if err != nil {
		return "", fmt.Errorf("%s on %s: %w", d.component, d.node, err)
	}
	return body, nil
}

// AwaitReady waits until the readiness probe succeeds.
func (d *Daemon) AwaitReady(t *testing.T) {
	t.Helper()
	Eventually(t, 3*time.Minute, func() error {
		if exited(d.process) {
			t.Fatalf("the %s on %s has exited", d.component, d.node)
		}
		return d.Ready(t.Context())
	})
}

// RestartIfLogged starts the process again if it has exited, and its log ends with a message.
func (d *Daemon) RestartIfLogged(t *testing.T, message string) {
	t.Helper()
	log := filepath.Join(network.LogDir, d.node.Name+"-"+d.component+".log")
	if exited(d.process) && strings.Contains(Sh(t, "", "tail -n 30 "+log), message) {
		d.Start(t)
	}
}

// Ready runs the readiness probe once.
func (d *Daemon) Ready(ctx context.Context) error {
	_, err := d.get(ctx, d.healthPort, "/readyz")
	return err
}

// Stop deletes the pod gracefully: it marks the pod as terminating, sends SIGTERM, waits for the
// process to exit, and then removes the pod.
func (d *Daemon) Stop(t *testing.T) {
	t.Helper()
	Must(t, d.node.api.Delete(t.Context(), d.pod))
	Terminate(t, d.process, syscall.SIGTERM)
	d.stopProbe()
	Must(t, d.node.api.Delete(t.Context(), d.pod, client.GracePeriodSeconds(0)))
	d.pod = nil
}

// Replace deletes the pod and starts a new one, as a DaemonSet does.
func (d *Daemon) Replace(t *testing.T) {
	t.Helper()
	d.Stop(t)
	d.Start(t)
}

// Kill ends the process with SIGKILL. The pod's status stays as it is until Start is called.
func (d *Daemon) Kill(t *testing.T) {
	t.Helper()
	d.stopProbe()
	Terminate(t, d.process, syscall.SIGKILL)
}

// Crash kills the process and starts it again in the same pod.
func (d *Daemon) Crash(t *testing.T) {
	t.Helper()
	d.Kill(t)
	d.Start(t)
}

// Pause stops the process with SIGSTOP until the returned function is called or the test ends.
func (d *Daemon) Pause(t *testing.T) (resume func()) {
	t.Helper()
	pids := []int{d.process.PID}
	Must(t, network.Signal(pids, syscall.SIGSTOP))
	resume = func() { Must(t, network.Signal(pids, syscall.SIGCONT)) }
	t.Cleanup(resume)
	return resume
}

// Metrics maps series to values. A series is written as in the text format: name{label="value"}.
type Metrics map[string]float64

// Scrape returns the series of the process whose names begin with "lvs_".
func (d *Daemon) Scrape(ctx context.Context) (Metrics, error) {
	text, err := d.Exposition(ctx)
	metrics := Metrics{}
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "lvs_") {
			continue
		}
		split := strings.LastIndex(line, " ")
		if metrics[line[:split]], err = strconv.ParseFloat(strings.TrimSpace(line[split:]), 64); err != nil {
			return nil, err
		}
	}
	return metrics, err
}

// Exposition returns all metrics of the process in the text format.
func (d *Daemon) Exposition(ctx context.Context) (string, error) {
	return d.get(ctx, d.metricsPort, "/metrics")
}

// Metrics is Scrape for a process that must be running.
func (d *Daemon) Metrics(t *testing.T) Metrics {
	t.Helper()
	metrics, err := d.Scrape(t.Context())
	Must(t, err)
	return metrics
}

// AwaitMetric waits until a series has a value.
func (d *Daemon) AwaitMetric(t *testing.T, timeout time.Duration, series string, want float64) {
	t.Helper()
	Eventually(t, timeout, func() error {
		metrics, err := d.Scrape(t.Context())
		if got, found := metrics[series]; err == nil && (!found || got != want) {
			err = fmt.Errorf("%s on %s = %v (present: %t), want %v", series, d.node, got, found, want)
		}
		return err
	})
}
