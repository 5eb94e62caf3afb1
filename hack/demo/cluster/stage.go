package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/demo/tally"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	vip = "192.168.11.200"
	// The bounds for the number of new connections per second.
	minRate, maxRate = 10, 50
	// forwardingTime is the length of a step in which nothing fails, and settleTime how long the
	// measurement continues after a change.
	forwardingTime = 9 * time.Second
	settleTime     = 2 * time.Second
	// awaitTimeout bounds every wait for an event.
	awaitTimeout = 4 * time.Minute
)

// servers maps the external real servers to their addresses.
var servers = map[string]string{cluster.RS1: "192.168.11.135", cluster.RS2: "192.168.11.138"}

// step is the measurement of one step.
type step struct {
	Step            string         `json:"step"`
	Requests        int            `json:"requests"`
	Failed          int            `json:"failed"`
	Late            int            `json:"late"`
	PerServer       map[string]int `json:"perServer"`
	OutageMs        int64          `json:"outageMs"`
	TakenOutAfterMs *int64         `json:"takenOutAfterMs,omitempty"`
	PutBackAfterMs  *int64         `json:"putBackAfterMs,omitempty"`
}

// stage is the installed demo.
type stage struct {
	deployment *deploy.Deployment
	api        client.Client
	out        io.Writer
	recorder   *load.Recorder
	// virtualServer names the VirtualServer of the external real servers.
	virtualServer types.NamespacedName
}

// newStage installs the operator and both VirtualServers, and waits until they are ready.
func newStage(ctx context.Context, d *deploy.Deployment, out io.Writer) (*stage, error) {
	s := &stage{deployment: d, out: out}
	var err error
	if s.api, err = api.Connect(d.Lab.Kubeconfig()); err != nil {
		return nil, err
	}
	for host := range servers {
		if _, err := d.RealServer(ctx, host, "run", "--once", "--vip", vip); err != nil {
			return nil, err
		}
	}
	fmt.Fprintf(out, "Each web server has %s on lo:0 and does not answer ARP for it (realserver run).\n", vip)
	began := time.Now()
	if err := d.Install(ctx, masterValues()...); err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "helm install: both directors are ready after %s.\n", time.Since(began).Round(time.Second))
	if err := s.apply(ctx); err != nil {
		return nil, err
	}
	if err := s.awaitHolder(ctx, master); err != nil {
		return nil, err
	}
	return s, s.deployFarm(ctx)
}

// apply creates the classic VirtualServer and waits until it is Ready.
func (s *stage) apply(ctx context.Context) error {
	text, err := os.ReadFile(filepath.Join(s.deployment.Root, "config", "samples", "classic.yaml"))
	if err != nil {
		return fmt.Errorf("reading the sample: %w", err)
	}
	var vs v1alpha1.VirtualServer
	if err := yaml.UnmarshalStrict(text, &vs); err != nil {
		return fmt.Errorf("reading the sample: %w", err)
	}
	vs.Namespace = "default"
	s.virtualServer = client.ObjectKeyFromObject(&vs)
	if err := s.api.Create(ctx, &vs); client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("applying the sample: %w", err)
	}
	began := time.Now()
	err = await(ctx, "the VirtualServer to be Ready", func() (bool, error) {
		var now v1alpha1.VirtualServer
		if err := s.api.Get(ctx, types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name}, &now); err != nil {
			return false, err
		}
		ready := meta.IsStatusConditionTrue(now.Status.Conditions, v1alpha1.ConditionReady)
		return ready && now.Status.RealServerCounts != nil && now.Status.RealServerCounts.Ready == 2, nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(s.out, "config/samples/classic.yaml: both servers in service after %s.\n", time.Since(began).Round(100*time.Millisecond))
	for _, check := range vs.Spec.HealthChecks {
		fmt.Fprintf(s.out, "%s\n\n", describeDetection(check))
	}
	return nil
}

// describeDetection states how long a check needs to remove a server that refuses connections. The
// time depends on when in the interval the server fails.
func describeDetection(check v1alpha1.HealthCheck) string {
	shortest := time.Duration(check.FailureThreshold-1) * check.RetryInterval.Duration
	return fmt.Sprintf("The health check removes a stopped web server after %s to %s.", shortest, shortest+check.Interval.Duration)
}

// runSteps runs all steps while a client opens connections.
func (s *stage) runSteps(ctx context.Context) ([]step, error) {
	sender := tally.Client{Address: vip + ":80", Dial: s.deployment.Lab.Dial(cluster.Client)}
	trial := sender.Try(ctx)
	fmt.Fprintf(s.out, "Of the first %d requests, which measure this machine's speed, %d failed.\n", trial.Summary.Requests, trial.Summary.Failed)
	rate := min(max(trial.Rate, minRate), maxRate)
	loading, end := context.WithCancel(ctx)
	recorder, wait := sender.Start(loading, rate)
	defer wait()
	defer end()
	s.recorder = recorder
	fmt.Fprintf(s.out, "A client opens %d connections a second to %s.\n%s\n", rate, vip, tally.Rule)
	fmt.Fprintln(s.out, "The client also retransmits if an emulated node gets no CPU time, so an overloaded machine can still cause failures.")
	fmt.Fprintf(s.out, "Starting a pod stalls its node, so a request to the second VIP may be retransmitted, and take up to %s.\n", farmTimeout)
	fmt.Fprintf(s.out, "%-16s %9s %7s %6s %6s %10s  %s\n", "STEP", "REQUESTS", "FAILED", "RS1", "RS2", "OUTAGE", "")
	var steps []step
	for _, play := range []func(context.Context) (step, error){
		s.forwarding, s.failure, s.recovery, s.forwardToPods, s.restartPods, s.stopDirector, s.failDirector, s.returnDirector,
	} {
		done, err := play(ctx)
		if err != nil {
			return steps, err
		}
		steps = append(steps, done)
		fmt.Fprintf(s.out, "%-16s %9d %7d %6d %6d %7d ms  %s\n", done.Step, done.Requests, done.Failed,
			done.PerServer[cluster.RS1], done.PerServer[cluster.RS2], done.OutageMs, remark(done))
	}
	s.printTotal(trial.Summary, load.Summarize(recorder.Await(time.Time{}, time.Now())))
	return steps, nil
}

// printTotal covers the requests that no row shows: those between the steps, and those during the pod steps.
func (s *stage) printTotal(trial, rest load.Summary) {
	fmt.Fprintf(s.out, "\nIn the whole run, %d of %d requests to %s failed.\n", trial.Failed+rest.Failed, trial.Requests+rest.Requests, vip)
	fmt.Fprint(s.out, tally.Overload(trial.Overloaded+rest.Overloaded, trial.Late+rest.Late))
}

func remark(s step) string {
	switch {
	case s.TakenOutAfterMs != nil:
		return fmt.Sprintf("rs1 was stopped, and removed after %.1f s", float64(*s.TakenOutAfterMs)/1000)
	case s.PutBackAfterMs != nil:
		return fmt.Sprintf("rs1 was started, and added again after %.1f s", float64(*s.PutBackAfterMs)/1000)
	case s.Step == podsForwarding:
		return fmt.Sprintf("the second VIP: %d pods answer", len(s.PerServer))
	case s.Step == podsRestart:
		return fmt.Sprintf("the Deployment was restarted: %d pods answered", len(s.PerServer))
	case s.Step == directorStop:
		return "the active director's pod was deleted, and its replacement took the VIP back"
	case s.Step == directorFailure:
		return "the active director's node lost power"
	case s.Step == directorReturn:
		return "the node booted, and took the VIP back"
	default:
		return "wrr with weights 1 and 2; responses go directly to the client"
	}
}

// forwarding measures requests while nothing fails.
func (s *stage) forwarding(ctx context.Context) (step, error) {
	from := time.Now()
	if err := waiting.For(ctx, forwardingTime); err != nil {
		return step{}, err
	}
	return s.summary("forwarding", from), nil
}

// failure stops a web server and waits until the director has removed it.
func (s *stage) failure(ctx context.Context) (step, error) {
	from := time.Now()
	if err := s.deployment.Lab.Stop(ctx, cluster.RS1); err != nil {
		return step{}, err
	}
	stopped := time.Now()
	if err := s.awaitDestination(ctx, servers[cluster.RS1], false); err != nil {
		return step{}, err
	}
	after := time.Since(stopped)
	if err := waiting.For(ctx, settleTime); err != nil {
		return step{}, err
	}
	done := s.summary("failure", from)
	done.TakenOutAfterMs = milliseconds(after)
	return done, nil
}

// recovery starts the web server again and waits until the director has added it.
func (s *stage) recovery(ctx context.Context) (step, error) {
	from := time.Now()
	if err := s.deployment.Lab.Start(ctx, cluster.RS1); err != nil {
		return step{}, err
	}
	started := time.Now()
	if err := s.awaitDestination(ctx, servers[cluster.RS1], true); err != nil {
		return step{}, err
	}
	after := time.Since(started)
	if err := waiting.For(ctx, settleTime); err != nil {
		return step{}, err
	}
	done := s.summary("recovery", from)
	done.PutBackAfterMs = milliseconds(after)
	return done, nil
}

// summary waits for outstanding requests, and summarizes those since from.
func (s *stage) summary(name string, from time.Time) step {
	return stepOf(name, load.Summarize(s.recorder.Await(from, time.Now())))
}

func stepOf(name string, sum load.Summary) step {
	return step{
		Step: name, Requests: sum.Requests, Failed: sum.Failed, Late: sum.Late,
		PerServer: sum.PerServer, OutageMs: sum.Outage.Milliseconds(),
	}
}

// awaitDestination waits until the director's IPVS table has a real server, or no longer has it.
func (s *stage) awaitDestination(ctx context.Context, addr string, present bool) error {
	return await(ctx, fmt.Sprintf("the presence of %s in the director's IPVS table to be %t", addr, present), func() (bool, error) {
		table, err := s.deployment.Lab.Output(ctx, "director1", "cat", "/proc/net/ip_vs")
		if err != nil {
			return false, err
		}
		return strings.Contains(table, hexAddr(addr)) == present, nil
	})
}

// hexAddr formats an IPv4 address and port 80 as in /proc/net/ip_vs.
func hexAddr(addr string) string {
	var a, b, c, d int
	if _, err := fmt.Sscanf(addr, "%d.%d.%d.%d", &a, &b, &c, &d); err != nil {
		return addr
	}
	return fmt.Sprintf("%02X%02X%02X%02X:0050", a, b, c, d)
}

// printHints prints commands for exploring the lab.
func (s *stage) printHints(kubeconfig string) {
	fmt.Fprintf(s.out, "\nTo explore the lab (with KEEP=1):\n"+
		"  export KUBECONFIG=%s\n"+
		"  kubectl get vs,directors\n"+
		"  go run ./hack/lab exec client -- curl -s http://%s/\n"+
		"  go run ./hack/lab exec director1 -- cat /proc/net/ip_vs\n"+
		"  go run ./hack/lab down\n", kubeconfig, vip)
}

func await(ctx context.Context, what string, done func() (bool, error)) error {
	return waiting.Until(ctx, awaitTimeout, what, done)
}
