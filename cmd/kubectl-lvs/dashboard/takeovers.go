package dashboard

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	maxTakeovers = 6
	// firstElection is the time after a Director's creation in which a missing Lease means a new pool.
	firstElection = 10 * time.Minute
	// reasonAbsent is election.Absent.
	reasonAbsent = "Absent"
)

// takeover is a change of a director's role.
type takeover struct {
	Time     time.Time `json:"time"`
	Director string    `json:"director"`
	Reason   string    `json:"reason"`
}

// recentTakeovers returns the latest role changes first. Events expire after an hour, and the user
// may not be permitted to read them, so each Director's last transition fills in. A pool's first election is no takeover.
func recentTakeovers(ctx context.Context, reader client.Reader) []takeover {
	var (
		events    corev1.EventList
		directors v1alpha1.DirectorList
	)
	_ = reader.List(ctx, &events, client.InNamespace(metav1.NamespaceDefault), client.MatchingFields{"reason": "RoleChanged"})
	_ = reader.List(ctx, &directors) // The overview reports this gap.
	all := []takeover{}
	for i := range events.Items {
		if e := &events.Items[i]; e.InvolvedObject.Kind == "Director" {
			all = append(all, takeover{e.EventTime.Time, e.InvolvedObject.Name, e.Message})
		}
	}
	for i := range directors.Items {
		name, last := directors.Items[i].Name, directors.Items[i].Status.LastTransition
		if last != nil && !slices.ContainsFunc(all, func(t takeover) bool {
			return t.Director == name && strings.Contains(t.Reason, last.Reason) && !t.Time.Before(last.Time.Time)
		}) {
			all = append(all, takeover{last.Time.Time, name, last.Reason})
		}
	}
	created := map[string]time.Time{}
	for i := range directors.Items {
		created[directors.Items[i].Name] = directors.Items[i].CreationTimestamp.Time
	}
	all = slices.DeleteFunc(all, func(t takeover) bool {
		return strings.Contains(t.Reason, ": "+reasonAbsent) && t.Time.Sub(created[t.Director]) < firstElection
	})
	slices.SortStableFunc(all, func(a, b takeover) int { return b.Time.Compare(a.Time) })
	return all[:min(len(all), maxTakeovers)]
}
