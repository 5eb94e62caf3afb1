package uninstall

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const jobName = "uninstall"

func jobCreatedAt(created time.Time) *batchv1.Job {
	return &batchv1.Job{Namespace: setName.Namespace, Name: jobName, CreationTimestamp: metav1.NewTime(created)}
}

func TestJobSparesOnlyANewerDaemonSet(t *testing.T) {
	for name, tc := range map[string]struct {
		job       string
		setAge    time.Duration
		want      error
		wantMarks string
	}{
		"an older DaemonSet":  {jobName, time.Second, nil, "one=set"},
		"the same second":     {jobName, 0, nil, "one=set"},
		"a newer DaemonSet":   {jobName, -time.Second, ErrStaleJob, "one="},
		"the Job was deleted": {"deleted", time.Second, ErrStaleJob, "one="},
		"a command of no Job": {"", -time.Second, nil, "one=set"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				set := daemonSet()
				set.CreationTimestamp = metav1.NewTime(time.Now().Add(-tc.setAge))
				api := cluster(t, set, jobCreatedAt(time.Now()), pool("one", ""))
				err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Job: tc.job, Timeout: time.Minute, Progress: io.Discard})
				if got := marks(t, api); !errors.Is(err, tc.want) || got != tc.wantMarks {
					t.Errorf("got %v and the marks %q, want %v and %q", err, got, tc.want, tc.wantMarks)
				}
			})
		})
	}
}

// A Job that waits for a dead node is still running when the user installs again.
func TestRunningJobStopsAtANewDaemonSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := cluster(t, daemonSet(), jobCreatedAt(time.Now()), pool("one", ""), directorOn("lb-1"), makeNode("lb-1", nil))
		time.AfterFunc(5*time.Second, func() {
			next := daemonSet()
			next.UID, next.CreationTimestamp = "next", metav1.Now()
			if err := errors.Join(api.Delete(t.Context(), daemonSet()), api.Create(t.Context(), next)); err != nil {
				t.Error(err)
			}
		})
		err := Run(t.Context(), Options{Client: api, DaemonSet: setName, Job: jobName, Timeout: time.Minute, Progress: io.Discard})
		if got := marks(t, api); !errors.Is(err, ErrStaleJob) || got != "one=set" {
			t.Errorf("got %v and the marks %q, want ErrStaleJob and the first DaemonSet's mark", err, got)
		}
	})
}
