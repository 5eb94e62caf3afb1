package election

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// failingLeases fails selected requests.
type failingLeases struct {
	Leases
	get, update, watch error
	// event ends each watch.
	event *metav1.Status
}

func (r failingLeases) Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error) {
	if r.get != nil {
		return nil, r.get
	}
	return r.Leases.Get(ctx, name, options)
}

func (r failingLeases) Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	if r.update != nil {
		return nil, r.update
	}
	return r.Leases.Update(ctx, lease, options)
}

func (r failingLeases) Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	if r.watch != nil {
		return nil, r.watch
	}
	if r.event != nil {
		events := watch.NewFakeWithOptions(watch.FakeOptions{ChannelSize: 1})
		events.Error(r.event)
		return events, nil
	}
	return r.Leases.Watch(ctx, options)
}

// errorsOf runs an Elector for three lease durations and returns the errors that it reports.
func errorsOf(t *testing.T, leases Leases) []error {
	t.Helper()
	var mu sync.Mutex
	var reported []error
	e := New(Options{
		Wake:   wakeup.NewSignal(),
		Leases: leases, Namespace: "system", Name: "pool-0", Node: "a", Instance: "a1", Settings: Settings{LeaseDuration: duration},
		OnError: func(err error) {
			mu.Lock()
			defer mu.Unlock()
			reported = append(reported, err)
		},
	})
	e.SetCandidacy(Candidacy{Candidate: true}, Local{})
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(3*duration, cancel)
	e.run(ctx)
	return reported
}

func TestElectorReportsWhyARequestFails(t *testing.T) {
	forbidden := apierrors.NewForbidden(resource, "pool-0", errors.New("denied by a webhook"))
	broken := apierrors.NewInternalError(errors.New("broken")).Status()
	old := apierrors.NewResourceExpired("too old").Status()
	cases := map[string]struct {
		leases failingLeases
		outage bool
		want   string
	}{
		"nothing fails":                  {},
		"a read is denied":               {leases: failingLeases{get: forbidden}, want: "reading Lease pool-0: "},
		"a renewal is denied":            {leases: failingLeases{update: forbidden}, want: "writing Lease pool-0 to renew it: "},
		"a watch is denied":              {leases: failingLeases{watch: forbidden}, want: "watching Lease pool-0: "},
		"a watch breaks":                 {leases: failingLeases{event: &broken}, want: "watching Lease pool-0: "},
		"a watch expires":                {leases: failingLeases{event: &old}},
		"a write conflicts":              {leases: failingLeases{update: apierrors.NewConflict(resource, "pool-0", errors.New("changed"))}},
		"the API server does not answer": {outage: true, want: "reading Lease pool-0: "},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tc.leases.Leases = &client{server: newServer(), delay: 5 * time.Millisecond, unreachable: tc.outage}
				reported := errorsOf(t, tc.leases)
				if tc.want == "" && len(reported) > 0 || tc.want != "" && len(reported) < 2 {
					t.Fatalf("reports %v, want %q", reported, tc.want)
				}
				for _, err := range reported {
					known := apierrors.IsForbidden(err) || apierrors.IsInternalError(err) || errors.Is(err, context.DeadlineExceeded)
					if !strings.HasPrefix(err.Error(), tc.want) || !known {
						t.Errorf("reports %q, want %q and the cause", err, tc.want)
					}
				}
			})
		})
	}
}
