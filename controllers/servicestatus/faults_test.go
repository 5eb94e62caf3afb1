package servicestatus

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot/snapshottest"
)

func TestFailedRequests(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		o := working()
		o.service.UID = "web"
		o.servers[0].OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(o.service, corev1.SchemeGroupVersion.WithKind("Service"))}
		api := snapshottest.Client(t, func(index func(client.Object, map[string]client.IndexerFunc)) {
			index(&v1alpha1.VirtualServer{}, map[string]client.IndexerFunc{ownerIndex: ownerUID})
			index(&discoveryv1.EndpointSlice{}, map[string]client.IndexerFunc{sliceIndex: func(client.Object) []string { return []string{"web"} }})
			index(&v1alpha1.RealServerNode{}, map[string]client.IndexerFunc{lossIndex: affectedServers})
		}, o.service, &o.servers[0], &o.slices[0])
		c := &Controller{
			Client: run.Wrap(api, &corev1.ServiceList{}), Events: events.NewFakeRecorder(10),
			Now: func() time.Time { return start }, warned: map[types.NamespacedName]string{},
		}
		return func() error {
			_, err := c.Reconcile(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(o.service)})
			return err
		}
	})
}
