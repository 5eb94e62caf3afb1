package logging

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"k8s.io/klog/v2"
)

type rejectingSink struct {
	events.EventSink
	err error
}

func (s rejectingSink) Create(context.Context, *eventsv1.Event) (*eventsv1.Event, error) {
	return nil, s.err
}

func TestRejectedEvents(t *testing.T) {
	forbidden := func(causes ...metav1.StatusCause) error {
		err := apierrors.NewForbidden(eventsv1.Resource("events"), "web", errors.New("refused"))
		err.ErrStatus.Details.Causes = causes
		return err
	}
	var log strings.Builder
	klog.SetLogger(forLibraries(slog.New(slog.NewTextHandler(&log, nil))))
	defer klog.ClearLogger()
	for name, tc := range map[string]struct {
		err    error
		logged bool
	}{
		"the namespace is terminating": {forbidden(metav1.StatusCause{Type: corev1.NamespaceTerminatingCause}), false},
		"the namespace is gone":        {apierrors.NewNotFound(corev1.Resource("namespaces"), "preview"), false},
		"a permission is missing":      {forbidden(), true},
		"the API is missing":           {apierrors.NewNotFound(eventsv1.Resource("events"), ""), true},
	} {
		log.Reset()
		synctest.Test(t, func(t *testing.T) {
			broadcaster := events.NewBroadcaster(rejectingSink{err: tc.err})
			defer broadcaster.Shutdown()
			// controller-runtime also passes a derived logger.
			ctx := klog.NewContext(t.Context(), klog.Background().WithName("events").WithValues("case", name))
			if err := broadcaster.StartRecordingToSinkWithContext(ctx); err != nil {
				t.Fatal(err)
			}
			service := &corev1.ObjectReference{Kind: "Service", Namespace: "preview", Name: "web"}
			broadcaster.NewRecorder(runtime.NewScheme(), "test").Eventf(service, nil, corev1.EventTypeWarning, "Down", "Check", "no pod is left")
			synctest.Wait()
		})
		if logged := log.Len() > 0; logged != tc.logged {
			t.Errorf("%s: the log is %q, want an error: %t", name, &log, tc.logged)
		}
	}
}
