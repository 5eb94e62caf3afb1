package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

const (
	stepTimeout = 10 * time.Minute
	// pollInterval is long because each poll takes CPU time from the director.
	pollInterval = time.Second
)

type bench struct {
	lab   *cluster.Lab
	api   client.WithWatch
	count int
}

// result holds the seconds from the first request until each stage is complete.
type result struct {
	ipvsadm, created, programmed, ready float64
	lease                               leaseHistory
}

// install installs the chart, waits until no preemption can move the Lease, and returns the commit.
func (b *bench) install(ctx context.Context, source string, out io.Writer) (commit string, err error) {
	if b.api, err = api.Connect(b.lab.Kubeconfig()); err != nil {
		return "", err
	}
	operator, err := deploy.NewOf(ctx, source, b.lab, out)
	if err != nil {
		return "", err
	}
	if err := operator.Install(ctx, "pool.allow[0].addresses={192.168.11.200,"+plan.VIPRange+"}"); err != nil {
		return "", err
	}
	commit, err = harness.Commit(ctx, operator.Root)
	return commit, errors.Join(err, deploy.AwaitConnectionSync(ctx, b.api))
}

// serversOf returns real servers on the lab's network. They have no checks, so they need not exist.
func serversOf(number int) []netip.Addr {
	servers := plan.ServersOf(number)
	for i, server := range servers {
		servers[i] = netip.AddrFrom4([4]byte{192, 168, 11, 140 + server.As4()[3]%50})
	}
	return servers
}

func (b *bench) measure(ctx context.Context) (r result, err error) {
	active, err := holder(ctx, b.api)
	if err != nil {
		return r, err
	}
	if r.ipvsadm, err = b.timeIPVSAdm(ctx, active); err != nil {
		return r, err
	}
	stop, err := watchLease(ctx, b.api)
	if err != nil {
		return r, err
	}
	began := time.Now()
	for _, step := range []struct {
		seconds *float64
		run     func() error
	}{
		{&r.created, func() error { return harness.WriteEach(ctx, b.count, b.create) }},
		{&r.programmed, func() error { return b.awaitServers(ctx, active, b.count*plan.ServersPerVIP) }},
		{&r.ready, func() error { return programs.Poll(ctx, 2*pollInterval, stepTimeout, b.checkReady) }},
		{new(float64), func() error {
			return b.api.DeleteAllOf(ctx, &v1alpha1.VirtualServer{}, client.InNamespace(metav1.NamespaceDefault))
		}},
		{new(float64), func() error { return b.awaitServers(ctx, active, 0) }},
	} {
		if err = step.run(); err != nil {
			break
		}
		*step.seconds = time.Since(began).Seconds()
	}
	history, watchErr := stop()
	r.lease = history
	return r, errors.Join(err, watchErr)
}

// timeIPVSAdm restores the same table on a node, and deletes it again.
func (b *bench) timeIPVSAdm(ctx context.Context, node string) (float64, error) {
	var stderr strings.Builder
	began := time.Now()
	streams := wire.Streams{Stdin: strings.NewReader(plan.Table(b.count)), Stdout: io.Discard, Stderr: &stderr}
	if code, err := b.lab.Exec(ctx, node, []string{"ipvsadm", "-R"}, streams); err != nil || code != 0 {
		return 0, errors.Join(err, fmt.Errorf("ipvsadm -R failed on %s: %s", node, &stderr))
	}
	seconds := time.Since(began).Seconds()
	_, err := b.lab.Output(ctx, node, "ipvsadm", "-C")
	return seconds, err
}

func (b *bench) create(ctx context.Context, number int) error {
	return client.IgnoreAlreadyExists(b.api.Create(ctx, harness.VirtualServer(plan.Name(number), plan.VIP(number), serversOf(number))))
}

func (b *bench) awaitServers(ctx context.Context, node string, want int) error {
	return programs.Poll(ctx, pollInterval, stepTimeout, func(ctx context.Context) error {
		out, err := b.lab.Output(ctx, node, "cat", "/proc/net/ip_vs")
		if got := strings.Count(out, "Route"); err == nil && got != want {
			err = fmt.Errorf("%s has %d real servers, want %d", node, got, want)
		}
		return err
	})
}

func (b *bench) checkReady(ctx context.Context) error {
	var all v1alpha1.VirtualServerList
	err := b.api.List(ctx, &all)
	for i := range all.Items {
		if vs := &all.Items[i]; !meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) {
			return fmt.Errorf("%s is not Ready", vs.Name)
		}
	}
	return err
}
