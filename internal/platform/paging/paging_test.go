package paging

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/features"
	featuretesting "k8s.io/client-go/features/testing"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const podCount = 600

// server lists pods, and records the most that it has returned but nobody has trimmed.
type server struct {
	client.Reader

	mu              sync.Mutex
	untrimmed, peak int
}

func (s *server) page(options metav1.ListOptions) *corev1.PodList {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, _ := strconv.Atoi(options.Continue)
	end := podCount
	page := &corev1.PodList{ResourceVersion: "7"}
	if limit := int(options.Limit); limit > 0 && options.ResourceVersion == "" && first+limit < podCount {
		end = first + limit
		page.Continue = strconv.Itoa(end)
	}
	for n := first; n < end; n++ {
		page.Items = append(page.Items, corev1.Pod{Name: strconv.Itoa(n), Spec: corev1.PodSpec{Hostname: "large"}})
	}
	if options.Limit == 1 {
		return page // The informer only tests the API server, and discards the pod.
	}
	s.untrimmed += len(page.Items)
	s.peak = max(s.peak, s.untrimmed)
	return page
}

func (s *server) List(_ context.Context, into client.ObjectList, options ...client.ListOption) error {
	*into.(*corev1.PodList) = *s.page(*new(client.ListOptions).ApplyOptions(options).AsListOptions())
	return nil
}

func (s *server) trim(pod *corev1.Pod) *corev1.Pod {
	s.mu.Lock()
	defer s.mu.Unlock()
	if pod.Spec.Hostname != "" {
		s.untrimmed--
	}
	return &corev1.Pod{ObjectMeta: pod.ObjectMeta}
}

func TestListTrimsEachPage(t *testing.T) {
	s := &server{}
	var pods corev1.PodList
	if err := List(t.Context(), s, &pods, s.trim); err != nil {
		t.Fatal(err)
	}
	if len(pods.Items) != podCount || pods.Items[0].Spec.Hostname != "" || s.peak > 2*int(DefaultSize) {
		t.Errorf("got %d pods with %d untrimmed at once, want %d with at most %d", len(pods.Items), s.peak, podCount, 2*DefaultSize)
	}
}

func TestInformerTrimsEachPageAndKeepsUnchangedObjects(t *testing.T) {
	featuretesting.SetFeatureDuringTest(t, features.WatchListClient, false)
	synctest.Test(t, func(t *testing.T) {
		s, watches := &server{}, make(chan *watch.FakeWatcher, 2)
		pods := Size(100).NewInformer(&toolscache.ListWatch{
			ListWithContextFunc: func(_ context.Context, options metav1.ListOptions) (runtime.Object, error) {
				return s.page(options), nil
			},
			WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
				events := watch.NewFake()
				watches <- events
				return events, nil
			},
		}, &corev1.Pod{}, 0, nil)
		if err := pods.SetTransform(func(pod any) (any, error) { return s.trim(pod.(*corev1.Pod)), nil }); err != nil {
			t.Fatal(err)
		}
		go pods.RunWithContext(t.Context())
		synctest.Wait()
		before, _, _ := pods.GetStore().GetByKey("0")
		(<-watches).Error(&apierrors.NewResourceExpired("too old").ErrStatus)
		<-watches
		synctest.Wait()
		if cached := len(pods.GetStore().List()); cached != podCount || s.peak != 100 {
			t.Errorf("cached %d pods with %d untrimmed at once, want %d with 100", cached, s.peak, podCount)
		}
		if after, _, _ := pods.GetStore().GetByKey("0"); before != after {
			t.Error("the second list replaced an unchanged pod with a copy")
		}
	})
}
