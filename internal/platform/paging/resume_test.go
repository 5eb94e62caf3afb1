package paging

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/features"
	featuretesting "k8s.io/client-go/features/testing"
	toolscache "k8s.io/client-go/tools/cache"
)

// incident is what an API server does when the first watch ends.
type incident struct {
	// failure is the response for the duration. ETIMEDOUT takes 30 s.
	failure   error
	duration  time.Duration
	onlyLists bool
	// version replaces the version 100.
	version string
}

// failingServer has one pod, which is named after the server's resourceVersion.
type failingServer struct {
	incident

	start time.Time
	// watching means that a watch was opened after the start.
	watching atomic.Bool
}

func (s *failingServer) respond(isList bool) (*corev1.Pod, error) {
	version := s.version
	switch elapsed := time.Since(s.start); {
	case elapsed < 0:
		version = "100"
	case elapsed < s.duration && (isList || !s.onlyLists):
		if errors.Is(s.failure, syscall.ETIMEDOUT) {
			time.Sleep(30 * time.Second)
		}
		return nil, s.failure
	}
	return &corev1.Pod{Name: version, ResourceVersion: version}, nil
}

func (s *failingServer) list(context.Context, metav1.ListOptions) (runtime.Object, error) {
	pod, err := s.respond(true)
	if err != nil {
		return nil, err
	}
	return &corev1.PodList{ResourceVersion: pod.ResourceVersion, Items: []corev1.Pod{*pod}}, nil
}

func (s *failingServer) watch(_ context.Context, options metav1.ListOptions) (watch.Interface, error) {
	pod, err := s.respond(false)
	if errors.Is(err, syscall.ETIMEDOUT) {
		return watch.NewEmptyWatch(), nil // As in rest.Request.Watch.
	}
	if err != nil {
		return nil, err
	}
	stream := watch.NewRaceFreeFake()
	if options.SendInitialEvents != nil {
		end := pod.DeepCopy()
		end.Annotations = map[string]string{metav1.InitialEventsAnnotationKey: "true"}
		stream.Add(pod)
		stream.Action(watch.Bookmark, end)
	}
	if left := time.Until(s.start); left > 0 {
		time.AfterFunc(left, stream.Stop)
	} else {
		s.watching.Store(true)
	}
	return stream, nil
}

func TestInformerListsAgainOnlyAfterAPossibleRestore(t *testing.T) {
	const long, refused, timeout = 5 * time.Minute, syscall.ECONNREFUSED, syscall.ETIMEDOUT
	throttled, unavailable := apierrors.NewTooManyRequests("", 1), apierrors.NewServiceUnavailable("")
	for name, tc := range map[string]struct {
		incident
		listsAgain bool
		// within is the time from the start of the incident to an open watch and a correct cache.
		within time.Duration
	}{
		"the watch times out":               {incident{version: "101"}, false, time.Second},
		"one connection is refused":         {incident{refused, time.Millisecond, false, "101"}, false, 2 * time.Second},
		"one request times out":             {incident{timeout, time.Millisecond, false, "101"}, false, 32 * time.Second},
		"an API server shuts down":          {incident{unavailable, 3 * time.Second, false, "101"}, false, 8 * time.Second},
		"the API server is overloaded":      {incident{throttled, long, false, "101"}, false, long + 20*time.Second},
		"lists are throttled":               {incident{throttled, long, true, "101"}, false, time.Second},
		"lists fail":                        {incident{unavailable, long, true, "101"}, false, time.Second},
		"etcd is restored":                  {incident{refused, long, false, "50"}, true, long + 20*time.Second},
		"it is restored at once":            {incident{refused, time.Second, false, "50"}, true, 10 * time.Second},
		"it has caught up since":            {incident{refused, long, false, "101"}, true, long + 20*time.Second},
		"it has caught up after 10 s":       {incident{refused, 10 * time.Second, false, "101"}, true, 30 * time.Second},
		"it has caught up after timeouts":   {incident{timeout, long, false, "101"}, true, long + 50*time.Second},
		"it has caught up behind a proxy":   {incident{unavailable, long, false, "101"}, true, long + 20*time.Second},
		"it was restored during a pause":    {incident{version: "50"}, true, 5 * time.Second},
		"the same, and lists are throttled": {incident{throttled, time.Minute, true, "50"}, true, 80 * time.Second},
	} {
		for _, streams := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, streaming %t", name, streams), func(t *testing.T) {
				featuretesting.SetFeatureDuringTest(t, features.WatchListClient, streams)
				synctest.Test(t, func(t *testing.T) {
					s := &failingServer{incident: tc.incident, start: time.Now().Add(time.Minute)}
					source := &toolscache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}
					pods := DefaultSize.NewInformer(source, &corev1.Pod{}, 0, nil)
					go pods.RunWithContext(t.Context())
					for _, elapsed := range []time.Duration{tc.within, 2 * long} {
						time.Sleep(time.Until(s.start.Add(elapsed)))
						listed := slices.Contains(pods.GetStore().ListKeys(), tc.version)
						if listed != tc.listsAgain || !s.watching.Load() {
							t.Errorf("after %s: listed again = %t, want %t; watching = %t", elapsed, listed, tc.listsAgain, s.watching.Load())
						}
					}
				})
			})
		}
	}
}

// A check stops its stream if the API server is behind, so it must not start without one.
func TestOnlyAResumedWatchIsChecked(t *testing.T) {
	for name, tc := range map[string]struct {
		failure              error
		followsList, checked bool
	}{
		"resumed":      {checked: true},
		"after a list": {followsList: true},
		"refused":      {failure: apierrors.NewResourceExpired("")},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &failingServer{failure: tc.failure, version: "100", start: time.Now()}
			if tc.failure != nil {
				s.duration = time.Hour
			}
			r := &resumer{source: &toolscache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}, listed: tc.followsList}
			defer r.endCheck()
			_, err := r.watch(t.Context(), metav1.ListOptions{ResourceVersion: "100"})
			if checked := r.check != nil; checked != tc.checked || !errors.Is(err, tc.failure) {
				t.Errorf("%s: checked = %t, error = %v; want %t, %v", name, checked, err, tc.checked, tc.failure)
			}
		})
	}
}
