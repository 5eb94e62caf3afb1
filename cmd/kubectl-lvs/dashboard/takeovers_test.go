package dashboard

import (
	"context"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/election"
)

type oneDirector struct {
	client.Reader
	director v1alpha1.Director
}

func (r oneDirector) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	if directors, ok := list.(*v1alpha1.DirectorList); ok {
		directors.Items = []v1alpha1.Director{r.director}
	}
	return nil
}

func TestFirstElectionIsNoTakeover(t *testing.T) {
	for _, tc := range []struct {
		reason election.Reason
		age    time.Duration
		want   int
	}{{election.Absent, 20 * time.Second, 0}, {election.Absent, time.Hour, 1}, {election.Expired, 20 * time.Second, 1}} {
		d := v1alpha1.Director{CreationTimestamp: metav1.Now()}
		d.Status.LastTransition = &v1alpha1.DirectorTransition{Reason: "Active: " + string(tc.reason), Time: metav1.NewTime(time.Now().Add(tc.age))}
		if got := recentTakeovers(t.Context(), oneDirector{director: d}); len(got) != tc.want {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}
