package paging

import (
	"context"
	"slices"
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

func TestInformerListsAgainOnlyAfterAPossibleRestore(t *testing.T) {
	featuretesting.SetFeatureDuringTest(t, features.WatchListClient, false)
	for name, tc := range map[string]struct {
		// failure is the response for five minutes. Then the API server is at version.
		failure    error
		version    string
		listsAgain bool
	}{
		"the watch times out":            {nil, "101", false},
		"the API server is overloaded":   {apierrors.NewTooManyRequests("", 1), "101", false},
		"etcd is restored":               {syscall.ECONNREFUSED, "50", true},
		"it has caught up since":         {syscall.ECONNREFUSED, "101", true},
		"it was restored during a pause": {nil, "50", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ends := time.Now().Add(time.Minute)
			returns := ends.Add(5 * time.Minute)
			state := func() (version string, err error) {
				switch now := time.Now(); {
				case now.Before(ends):
					return "100", nil
				case now.Before(returns):
					return tc.version, tc.failure
				default:
					return tc.version, nil
				}
			}
			pods := DefaultSize.NewInformer(&toolscache.ListWatch{
				ListWithContextFunc: func(context.Context, metav1.ListOptions) (runtime.Object, error) {
					version, err := state()
					pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: version}}
					return &corev1.PodList{ListMeta: metav1.ListMeta{ResourceVersion: version}, Items: []corev1.Pod{pod}}, err
				},
				WatchFuncWithContext: func(context.Context, metav1.ListOptions) (watch.Interface, error) {
					if _, err := state(); err != nil {
						return nil, err
					}
					stream := watch.NewFake()
					time.AfterFunc(time.Minute, stream.Stop)
					return stream, nil
				},
			}, &corev1.Pod{}, 0, nil)
			go pods.RunWithContext(t.Context())
			time.Sleep(time.Until(returns) + 20*time.Second)
			if got := slices.Contains(pods.GetStore().ListKeys(), tc.version); got != tc.listsAgain {
				t.Errorf("%s: listed again = %t, want %t", name, got, tc.listsAgain)
			}
		})
	}
}
