package snapshot

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Kinds is a set of kinds of workloads.
type Kinds uint8

// The kinds that Workloads watches on demand.
const (
	Pods Kinds = 1 << iota
	EndpointSlices
	RealServerNodes
	AddressClaims
)

var allKinds = [...]Kinds{Pods, EndpointSlices, RealServerNodes, AddressClaims}

// Names of the cache's field indexes.
const (
	podNodeIndex      = "spec.nodeName"
	hostPortNodeIndex = "hostPorts.nodeName"
	sliceServiceIndex = "serviceName"
	slicePodIndex     = "endpoints.targetRef.name"
)

// informerRetryInterval is the delay between attempts to watch a kind that the API server lacks.
const informerRetryInterval = 10 * time.Second

// Workloads reads the pods, EndpointSlices, RealServerNodes and AddressClaims of the whole cluster.
// A kind is watched only once a plan needs it, because most of these objects are irrelevant to load
// balancing. It is safe for concurrent use.
type Workloads struct {
	// reader reads the synced kinds, and VirtualServers. Its results must not be modified.
	reader client.Reader
	cache  cache.Cache

	mu                sync.Mutex
	requested, synced Kinds
}

// Request marks kinds as needed, and returns those that were not requested before. The caller must
// pass each of them to Cluster.Watch.
func (w *Workloads) Request(kinds Kinds) []Kinds {
	w.mu.Lock()
	defer w.mu.Unlock()
	var added []Kinds
	for _, kind := range allKinds {
		if kinds&kind != 0 && w.requested&kind == 0 {
			added = append(added, kind)
		}
	}
	w.requested |= kinds
	return added
}

// missing returns the kinds that have not synced yet.
func (w *Workloads) missing(kinds Kinds) Kinds {
	w.mu.Lock()
	defer w.mu.Unlock()
	return kinds &^ w.synced
}

// listIfSynced leaves the list empty for a kind that has not synced. Either no plan needs that kind,
// or all keys are planned once it has synced.
func (w *Workloads) listIfSynced(ctx context.Context, kind Kinds, list client.ObjectList, options ...client.ListOption) {
	if w.missing(kind) != 0 {
		return
	}
	if err := w.reader.List(ctx, list, options...); err != nil {
		log.FromContext(ctx).Error(err, "Failed to list cached workloads", "kind", fmt.Sprintf("%T", list))
	}
}

// PodRuns returns false only if the cache shows that no running pod has this name and address. It does not block.
func (w *Workloads) PodRuns(pod plan.PodAddress) bool {
	if w.missing(Pods) != 0 {
		return true
	}
	var object corev1.Pod
	if err := w.reader.Get(context.Background(), pod.Name, &object); err != nil {
		return client.IgnoreNotFound(err) != nil
	}
	current := PlanPod(&object)
	return !current.Finished && slices.Contains(current.Addresses, pod.Addr)
}

// watch starts the informer of a kind, and returns when it has synced or ctx is canceled.
func (w *Workloads) watch(ctx context.Context, kind Kinds, handler toolscache.ResourceEventHandler) error {
	object, indexes := Indexes(kind)
	informer, err := w.informer(ctx, object)
	if err != nil {
		return err
	}
	for name, index := range indexes {
		if err := w.cache.IndexField(ctx, object, name, index); err != nil {
			return fmt.Errorf("indexing by %s: %w", name, err)
		}
	}
	registration, err := informer.AddEventHandler(handler)
	if err != nil {
		return fmt.Errorf("adding the event handler: %w", err)
	}
	if !toolscache.WaitForCacheSync(ctx.Done(), registration.HasSynced) {
		return fmt.Errorf("waiting for the cache to sync: %w", ctx.Err())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.synced |= kind
	return nil
}

// informer retries until ctx is canceled, because a missing CRD may be installed later.
func (w *Workloads) informer(ctx context.Context, object client.Object) (cache.Informer, error) {
	for {
		informer, err := w.cache.GetInformer(ctx, object, cache.BlockUntilSynced(false))
		if err == nil {
			return informer, nil
		}
		log.FromContext(ctx).Error(err, "Failed to watch workloads; retrying", "kind", fmt.Sprintf("%T", object))
		if !wakeup.Sleep(ctx, informerRetryInterval) {
			return nil, fmt.Errorf("starting the informer: %w", ctx.Err())
		}
	}
}

// Indexes returns an empty object of a kind, and the field indexes that Workloads needs for it.
func Indexes(kind Kinds) (client.Object, map[string]client.IndexerFunc) {
	switch kind {
	case Pods:
		return &corev1.Pod{}, map[string]client.IndexerFunc{podNodeIndex: indexPodNode, hostPortNodeIndex: indexHostPortNode}
	case EndpointSlices:
		return &discoveryv1.EndpointSlice{}, map[string]client.IndexerFunc{sliceServiceIndex: indexSliceService, slicePodIndex: indexSlicePods}
	case AddressClaims:
		return &v1alpha1.AddressClaim{}, nil
	default:
		return &v1alpha1.RealServerNode{}, nil
	}
}

func indexPodNode(object client.Object) []string {
	if pod, ok := object.(*corev1.Pod); ok && pod.Spec.NodeName != "" {
		return []string{pod.Spec.NodeName}
	}
	return nil
}

func indexSliceService(object client.Object) []string {
	if service := object.GetLabels()[discoveryv1.LabelServiceName]; service != "" {
		return []string{service}
	}
	return nil
}

// indexSlicePods returns the distinct names of the pods that a slice's endpoints refer to.
func indexSlicePods(object client.Object) []string {
	slice, ok := object.(*discoveryv1.EndpointSlice)
	if !ok {
		return nil
	}
	names := sets.New[string]()
	for _, endpoint := range slice.Endpoints {
		names.Insert(podOf(endpoint).Name)
	}
	return sets.List(names.Delete(""))
}
