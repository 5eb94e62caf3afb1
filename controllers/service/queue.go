package service

import (
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// newFairQueue returns a work queue in which namespaces take turns. A Service waits for at most one
// reconcile of each other namespace, however many Services that has.
func newFairQueue(name string, limiter workqueue.TypedRateLimiter[reconcile.Request]) queue {
	fair := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[reconcile.Request]{
		Name: name, Queue: &roundRobin{pending: map[string][]reconcile.Request{}},
	})
	return workqueue.NewTypedRateLimitingQueueWithConfig(limiter, workqueue.TypedRateLimitingQueueConfig[reconcile.Request]{
		Name: name, DelayingQueue: workqueue.NewTypedDelayingQueueWithConfig(workqueue.TypedDelayingQueueConfig[reconcile.Request]{Name: name, Queue: fair}),
	})
}

// roundRobin implements workqueue.Queue. The work queue serializes the calls and removes duplicates.
type roundRobin struct {
	// turns are the namespaces with pending requests, the next one first.
	turns   []string
	pending map[string][]reconcile.Request
	length  int
}

func (*roundRobin) Touch(reconcile.Request) {}

func (r *roundRobin) Len() int { return r.length }

func (r *roundRobin) Push(request reconcile.Request) {
	if len(r.pending[request.Namespace]) == 0 {
		r.turns = append(r.turns, request.Namespace)
	}
	r.pending[request.Namespace] = append(r.pending[request.Namespace], request)
	r.length++
}

func (r *roundRobin) Pop() reconcile.Request {
	namespace := r.turns[0]
	requests := r.pending[namespace]
	r.turns = r.turns[1:]
	r.length--
	if len(requests) == 1 {
		delete(r.pending, namespace)
	} else {
		r.pending[namespace], r.turns = requests[1:], append(r.turns, namespace)
	}
	return requests[0]
}
