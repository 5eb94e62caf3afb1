package agreement

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	sampleInterval = time.Second
	sampleTimeout  = 2 * time.Second
)

// Options selects the objects to sample.
type Options struct {
	// Reader reads from the API server.
	Reader client.Reader
	// Pool names the DirectorPool, and Lease the Lease of its only group.
	Pool  string
	Lease types.NamespacedName
	// VirtualServer names one of the pool's VirtualServers.
	VirtualServer types.NamespacedName
	// Grace is the time for which the views may differ after a role change. It defaults to Grace.
	Grace time.Duration
}

// Start takes a sample every second until ctx is canceled or report is called. The report function
// evaluates the samples.
func Start(ctx context.Context, options Options) (report func() Report) {
	ctx, stop := context.WithCancel(ctx)
	var samples []Sample
	missed := 0
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ticker := time.NewTicker(sampleInterval)
		defer ticker.Stop()
		for {
			sample, err := options.sample(ctx)
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				missed++
			default:
				samples = append(samples, sample)
			}
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
		}
	}()
	return func() Report {
		stop()
		<-ended
		report := Evaluate(samples, cmp.Or(options.Grace, Grace))
		report.Missed = missed
		return report
	}
}

// sample reads the Lease last.
func (o Options) sample(ctx context.Context) (Sample, error) {
	ctx, done := context.WithTimeout(ctx, sampleTimeout)
	defer done()
	sample := Sample{Began: time.Now()}
	var directors v1alpha1.DirectorList
	if err := o.Reader.List(ctx, &directors); err != nil {
		return Sample{}, fmt.Errorf("listing Directors: %w", err)
	}
	var vs v1alpha1.VirtualServer
	if err := o.Reader.Get(ctx, o.VirtualServer, &vs); err != nil {
		return Sample{}, fmt.Errorf("reading VirtualServer %s: %w", o.VirtualServer, err)
	}
	var lease coordinationv1.Lease
	if err := o.Reader.Get(ctx, o.Lease, &lease); err != nil {
		return Sample{}, fmt.Errorf("reading Lease %s: %w", o.Lease, err)
	}
	sample.Ended = time.Now()
	sample.Active, sample.Listed = activeDirectors(o.Pool, directors.Items), listedDirectors(&vs)
	if lease.Spec.HolderIdentity != nil {
		sample.Holder = *lease.Spec.HolderIdentity
	}
	return sample, nil
}

// activeDirectors returns the sorted names of a pool's Directors that are alive and report being
// active.
func activeDirectors(pool string, directors []v1alpha1.Director) []string {
	var active []string
	for _, director := range directors {
		if director.Spec.DirectorPoolName == pool && director.Status.Display != nil && strings.HasPrefix(director.Status.Display.Active, "1/") &&
			meta.IsStatusConditionTrue(director.Status.Conditions, v1alpha1.ConditionAlive) {
			active = append(active, director.Name)
		}
	}
	slices.Sort(active)
	return active
}

// listedDirectors returns the sorted directors that a VirtualServer names, in its column or for any
// address.
func listedDirectors(vs *v1alpha1.VirtualServer) []string {
	names := map[string]struct{}{}
	if vs.Status.Display != nil {
		for name := range strings.SplitSeq(vs.Status.Display.Directors, ",") {
			names[name] = struct{}{}
		}
	}
	for _, address := range vs.Status.Addresses {
		names[address.Director] = struct{}{}
	}
	delete(names, "")
	return slices.Sorted(maps.Keys(names))
}
