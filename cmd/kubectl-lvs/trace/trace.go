// Package trace implements kubectl lvs why --trace. Directors and the servers' nodes report where they saw a real
// connection, and the first gap in its path locates a fault.
//
// Run gathers the evidence, and decide evaluates it without I/O. route.go finds the nodes of a flow, stages.go
// lists where its packets should appear, and causes.go explains each gap.
package trace

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// startMargin exceeds the usual difference between the times at which the nodes end their captures.
	startMargin = 250 * time.Millisecond
	// settleTime lets the replies to a client's last attempt pass all nodes.
	settleTime = time.Second
)

// Cluster is the part of cluster.Client that Run uses.
type Cluster interface {
	client.Reader
	Ports(context.Context, *cluster.State, []cluster.Reporter, netip.Addr) (cluster.Ports, []string)
	Trace(
		context.Context, *cluster.State, []cluster.Reporter, telemetry.TraceQuery, func(int),
	) (map[cluster.Reporter]*telemetry.Trace, []string)
}

// Options configures Run.
type Options struct {
	// Nodes limits the capturing nodes, other than the directors'. Empty means all that have servers.
	Nodes []string
	// Wait is how long the query's Client is observed. Waiting is called when that time begins.
	Wait    time.Duration
	Waiting func(telemetry.Target)
}

// Report is the result of a trace.
type Report struct {
	Target telemetry.Target `json:"target"`
	// Client is the address that the nodes saw, if they saw the client.
	Client netip.Addr      `json:"client,omitzero"`
	Status diagnose.Status `json:"status"`
	// Hops are in the order of the packets, and end with the first gap. A hop that was not observed is Unknown.
	Hops []diagnose.Step `json:"hops"`
	// Summary is a sentence that names the viewpoint.
	Summary string   `json:"summary"`
	Problem *Problem `json:"problem,omitempty"`
	// Nodes has the raw observations.
	Nodes map[string]*telemetry.Trace `json:"nodes,omitempty"`
}

// Problem explains a gap. Its command continues the search, and changes nothing.
type Problem struct {
	diagnose.Problem
	LikelyCauses []string `json:"likelyCauses"`

	remedy remedy.Remedy
}

// Run traces the attempts of the query's Client, or else a TCP connection from this machine. The report is nil if no
// accepted VirtualServer has the port, which package diagnose explains.
func Run(ctx context.Context, c Cluster, state *cluster.State, q diagnose.Query, o Options) (_ *Report, gaps []string, err error) {
	chosen, gaps, err := choosePort(state, q, hasRoute)
	if chosen == nil {
		return nil, nil, err
	}
	t := tracer{cluster: c, state: state}
	if t.reporters, err = chooseReporters(state, chosen.vs, o.Nodes); err != nil {
		return nil, nil, err
	}
	directors := slices.DeleteFunc(slices.Clone(t.reporters), func(r cluster.Reporter) bool { return r.Component != cluster.Director })
	ports, _ := c.Ports(ctx, state, directors, chosen.target.VIP) // The capture reports a silent director.
	t.site = describe(state, chosen, ports)
	var e *evidence
	if q.Client.IsValid() {
		e = t.observe(ctx, q.Client, o)
	} else if e, err = t.connectThroughNAT(ctx); err != nil {
		return nil, nil, err
	}
	e.remedies.FindTalos(ctx, c)
	report := decide(e)
	return &report, append(gaps, t.gaps...), ctx.Err()
}

// tracer runs the captures of one Run.
type tracer struct {
	cluster   Cluster
	state     *cluster.State
	reporters []cluster.Reporter
	site      site
	gaps      []string
}

func (t *tracer) capture(ctx context.Context, q telemetry.TraceQuery, during func(capturing int)) map[string]*telemetry.Trace {
	q.Target = t.site.target
	traces, gaps := t.cluster.Trace(ctx, t.state, t.reporters, q, during)
	t.gaps = append(t.gaps, gaps...)
	byNode := map[string]*telemetry.Trace{}
	for reporter, trace := range traces {
		byNode[reporter.Node] = trace
	}
	return byNode
}

func (t *tracer) observe(ctx context.Context, source netip.Addr, o Options) *evidence {
	e := &evidence{site: t.site, client: source, window: startMargin + o.Wait + settleTime}
	e.traces = t.capture(ctx, telemetry.TraceQuery{Client: source}, func(capturing int) {
		if capturing == 0 {
			return
		}
		sleep(ctx, startMargin)
		o.Waiting(t.site.target)
		sleep(ctx, o.Wait+settleTime)
	})
	return e
}

// connectThroughNAT connects a second time if NAT may have changed the port too.
func (t *tracer) connectThroughNAT(ctx context.Context) (*evidence, error) {
	first, err := t.connect(ctx, netip.Addr{})
	if err != nil {
		return nil, err
	}
	others := first.others()
	if len(first.clients()) > 0 || len(others) != 1 {
		return first, nil
	}
	second, err := t.connect(ctx, others[0].Addr())
	if err == nil && len(second.clients()) == 1 && second.clients()[0] != others[0] {
		return second, nil
	}
	return first, nil
}

// connect traces a connection by its port, or by the address seenAs if that is valid.
func (t *tracer) connect(ctx context.Context, seenAs netip.Addr) (*evidence, error) {
	port, err := unusedPort(ctx)
	if err != nil {
		return nil, err
	}
	to := netip.AddrPortFrom(t.site.target.VIP, t.site.target.Port)
	e := &evidence{site: t.site, client: sourceFor(to)}
	e.traces = t.capture(ctx, telemetry.TraceQuery{Client: seenAs, ClientPort: port}, func(int) {
		e.own, err = connect(ctx, port, to)
	})
	return e, err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
