package snapshot

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
)

// serverStream watches VirtualServers with less decoding than client-go, which parses each event
// five times to find its frame and kind. That matters because every status write is echoed to every
// director, and a user's edit queues behind those events.
type serverStream struct{ client rest.Interface }

func newServerStream(mgr manager.Manager) (serverStream, error) {
	client, err := apiutil.RESTClientForGVK(v1alpha1.GroupVersion.WithKind("VirtualServer"), true, false,
		mgr.GetConfig(), serializer.NewCodecFactory(mgr.GetScheme()), mgr.GetHTTPClient())
	if err != nil {
		return serverStream{}, fmt.Errorf("creating the client that watches VirtualServers: %w", err)
	}
	return serverStream{client}, nil
}

// newInformer implements cache.Options.NewInformer. It replaces the watch of VirtualServers only.
func (s serverStream) newInformer(lw toolscache.ListerWatcher, kind runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	if _, ok := kind.(*v1alpha1.VirtualServer); ok {
		lw = &toolscache.ListWatch{ListWithContextFunc: toolscache.ToListerWithContext(lw).ListWithContext, WatchFuncWithContext: s.watch}
	}
	return paging.DefaultSize.NewInformer(lw, kind, resync, indexers)
}

func (s serverStream) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	options.Watch = true
	body, err := s.client.Get().Resource("virtualservers").SetHeader("Accept", runtime.ContentTypeJSON).
		SpecificallyVersionedParams(&options, metav1.ParameterCodec, metav1.SchemeGroupVersion).Stream(ctx)
	if utilnet.IsProbableEOF(err) || utilnet.IsTimeout(err) {
		return watch.NewEmptyWatch(), nil // As in rest.Request.Watch: the informer then retries.
	}
	if err != nil {
		return nil, fmt.Errorf("watching VirtualServers: %w", err)
	}
	return watchServers(body), nil
}

// watchServers decodes the response to a watch request.
func watchServers(body io.ReadCloser) watch.Interface {
	return watch.NewStreamWatcher(serverDecoder{json.NewDecoder(body), body},
		apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding"))
}

type serverDecoder struct {
	events *json.Decoder
	body   io.Closer
}

// Decode implements watch.Decoder, whose caller compares errors with io.EOF.
func (d serverDecoder) Decode() (watch.EventType, runtime.Object, error) {
	var event struct {
		Type   watch.EventType
		Object struct {
			v1alpha1.VirtualServer

			// The object of an error event is a metav1.Status.
			Code    int32
			Reason  metav1.StatusReason
			Message string
			Details *metav1.StatusDetails
		}
	}
	err := d.events.Decode(&event)
	object := &event.Object
	if event.Type == watch.Error { // Ignore err: a metav1.Status has a string in the field status.
		return event.Type, &metav1.Status{Status: metav1.StatusFailure, Code: object.Code, Reason: object.Reason, Message: object.Message, Details: object.Details}, nil
	}
	return event.Type, &object.VirtualServer, err
}

// Close implements watch.Decoder.
func (d serverDecoder) Close() { _ = d.body.Close() }
