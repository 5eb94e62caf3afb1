package annotation

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// MaxRewrites is how often within RewriteWindow the manager restores what another controller has changed.
const (
	MaxRewrites   = 3
	RewriteWindow = time.Minute
)

// Writes is the history of an annotation that the manager writes on a Service. Some operators remove unknown
// annotations from their Services at every event, and would otherwise alternate with the manager forever.
// The zero value has no writes.
type Writes struct {
	uid   types.UID
	value string
	// repeats are the times at which the manager wrote the value again.
	repeats []time.Time
}

// After returns the history after a write to the Service with that UID.
func (w Writes) After(uid types.UID, value string, now time.Time) Writes {
	if uid != w.uid || value != w.value {
		return Writes{uid: uid, value: value}
	}
	w.repeats = append(w.recent(now), now)
	return w
}

// Contested reports whether the manager must leave the annotation at its current value for now.
func (w Writes) Contested(uid types.UID, current string, now time.Time) bool {
	return uid == w.uid && current != w.value && len(w.recent(now)) >= MaxRewrites
}

func (w Writes) recent(now time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(w.repeats), func(at time.Time) bool { return now.Sub(at) > RewriteWindow })
}
