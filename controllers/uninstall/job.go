package uninstall

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// ErrStaleJob means that the Job is left from an earlier uninstallation, and has not changed the current installation.
var ErrStaleJob = errors.New("this Job does not belong to the current installation, and leaves it in place")

// checkJob returns ErrStaleJob if the DaemonSet was created after the Job. A Job survives an interrupted
// helm uninstall, and its pod can start when a new installation has the same names. The chart cannot pass the
// DaemonSet's UID, because Helm renders hooks before it creates the DaemonSet.
func (o Options) checkJob(ctx context.Context, set *appsv1.DaemonSet) error {
	if o.Job == "" {
		return nil
	}
	var job batchv1.Job
	err := o.Client.Get(ctx, client.ObjectKey{Namespace: set.Namespace, Name: o.Job}, &job)
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%w: Job %s was deleted", ErrStaleJob, o.Job)
	}
	if err != nil {
		return fmt.Errorf("reading Job %s: %w", o.Job, err)
	}
	// Timestamps have whole seconds. A script can install and uninstall within one, whereas giving up
	// on a Job, deleting the release and installing again takes longer.
	if !job.CreationTimestamp.Before(&set.CreationTimestamp) {
		return nil
	}
	return fmt.Errorf("%w: the Job was created at %s, and DaemonSet %s at %s. If you do want to uninstall, start the uninstallation again",
		ErrStaleJob, job.CreationTimestamp.UTC().Format(time.RFC3339), set.Name, set.CreationTimestamp.UTC().Format(time.RFC3339))
}
