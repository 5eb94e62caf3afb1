package service

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// Counter writes the usage of the Service ranges into the status of each DirectorPool, and exports
// it as metrics.
type Counter struct {
	Client client.Client
	// Services is the controller that allocates the addresses. It decides which of them are free.
	Services *Controller
	Now      func() time.Time

	// counted holds the time of each pool's last count.
	counted map[string]time.Time

	mu sync.Mutex
	// ranges holds the result of each pool's last count.
	ranges map[string][]v1alpha1.RangeStatus
}

// countInterval is the minimum time between two counts of a pool. Thousands of Services may be
// created at once.
const countInterval = time.Second

// SetupWithManager registers the controller.
func (c *Counter) SetupWithManager(mgr manager.Manager) error {
	c.Client = client.WithFieldOwner(c.Client, fieldManager)
	ofPool := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, object client.Object) []reconcile.Request {
		claim, ok := object.(*v1alpha1.AddressClaim)
		if !ok {
			return nil
		}
		return []reconcile.Request{{Name: claim.Spec.DirectorPoolName}}
	})
	err := builder.ControllerManagedBy(mgr).Named("counts").
		WithOptions(controller.Options{MaxConcurrentReconciles: 1}).
		For(&v1alpha1.DirectorPool{}).Watches(&v1alpha1.AddressClaim{}, ofPool).
		Complete(c)
	if err != nil {
		return fmt.Errorf("creating the range usage controller: %w", err)
	}
	return nil
}

// Reconcile updates the status of one DirectorPool.
func (c *Counter) Reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	if since := c.Now().Sub(c.counted[request.Name]); since < countInterval {
		return reconcile.Result{RequeueAfter: countInterval - since}, nil
	}
	if c.counted == nil {
		c.counted = map[string]time.Time{}
	}
	c.counted[request.Name] = c.Now()
	var pool v1alpha1.DirectorPool
	if err := c.Client.Get(ctx, request.NamespacedName, &pool); err != nil {
		c.publish(request.Name, nil)
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	var claims v1alpha1.AddressClaimList
	if err := c.Client.List(ctx, &claims, client.UnsafeDisableDeepCopy); err != nil {
		return reconcile.Result{}, fmt.Errorf("listing AddressClaims: %w", err)
	}
	before := pool.DeepCopy()
	pool.Status = countsOf(&pool, claims.Items)
	c.publish(pool.Name, slices.Clone(pool.Status.Ranges))
	if equality.Semantic.DeepEqual(before.Status, pool.Status) {
		return reconcile.Result{}, nil
	}
	if err := c.Client.Status().Patch(ctx, &pool, client.MergeFrom(before)); client.IgnoreNotFound(err) != nil {
		return reconcile.Result{}, fmt.Errorf("writing the status of DirectorPool %s: %w", pool.Name, err)
	}
	return reconcile.Result{}, nil
}

// countsOf counts the total and the used addresses in each Service range of a pool.
func countsOf(pool *v1alpha1.DirectorPool, all []v1alpha1.AddressClaim) v1alpha1.DirectorPoolStatus {
	var status v1alpha1.DirectorPoolStatus
	total, used := int64(0), int32(0)
	for i := range pool.Spec.Allow {
		rule := &pool.Spec.Allow[i]
		if !forServices(rule) {
			continue
		}
		ranges, usage := iprange.ParseAll(rule.Addresses), v1alpha1.RangeStatus{Name: rule.Name}
		size := int64(0)
		for _, r := range ranges {
			size = min(size+r.Size(), math.MaxInt32)
		}
		for j := range all {
			addr := parseList(string(all[j].Spec.Address))
			if len(all[j].Spec.Holders) > 0 && all[j].Spec.DirectorPoolName == pool.Name && len(addr) == 1 && ranges.Contains(addr[0]) {
				usage.Used++
			}
		}
		usage.Addresses = int32(size)
		total, used = total+size, used+usage.Used
		status.Ranges = append(status.Ranges, usage)
	}
	if len(status.Ranges) > 0 {
		status.Used = fmt.Sprintf("%d/%d", used, total)
	}
	return status
}
