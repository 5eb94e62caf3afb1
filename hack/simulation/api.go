package simulation

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// apiLatency is the time for each direction of a request.
	apiLatency = time.Millisecond
	// slowAPIDelay is what SlowAPI adds to each response, as in the robustness suite.
	slowAPIDelay = 2 * time.Second
	// retransmitInterval is how often a blocked packet is sent again.
	retransmitInterval = 200 * time.Millisecond
)

var leaseResource = coordinationv1.Resource("leases")

// apiServer is on a management network of its own.
type apiServer struct {
	// mu also guards Node.object.
	mu      sync.Mutex
	stopped bool
	// versions holds every version of the pool's only Lease. The resourceVersion of each is its index plus one.
	versions []leaseVersion
	// leaseChanged and objectsChanged are closed and replaced after each change. A stop closes both.
	leaseChanged, objectsChanged chan struct{}
}

type leaseVersion struct {
	lease *coordinationv1.Lease
	at    time.Time
}

func newAPIServer() *apiServer {
	return &apiServer{leaseChanged: make(chan struct{}), objectsChanged: make(chan struct{})}
}

func broadcast(changed *chan struct{}) {
	close(*changed)
	*changed = make(chan struct{})
}

func (a *apiServer) setStopped(stopped bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopped = stopped
	broadcast(&a.leaseChanged)
	broadcast(&a.objectsChanged)
}

// editObjects runs a change of Node.object, and notifies the directors.
func (a *apiServer) editObjects(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	broadcast(&a.objectsChanged)
}

// lease returns a copy of the current Lease, or nil. The caller holds mu.
func (a *apiServer) lease() *coordinationv1.Lease {
	if len(a.versions) == 0 {
		return nil
	}
	return a.versions[len(a.versions)-1].lease.DeepCopy()
}

func (a *apiServer) store(lease *coordinationv1.Lease) *coordinationv1.Lease {
	lease = lease.DeepCopy()
	lease.ResourceVersion = strconv.Itoa(len(a.versions) + 1)
	a.versions = append(a.versions, leaseVersion{lease, time.Now()})
	broadcast(&a.leaseChanged)
	return lease.DeepCopy()
}

// apiClient is the connection of one process. It implements election.Leases.
type apiClient struct {
	server  *apiServer
	process *process
}

// cross waits until a packet has passed the management network.
func (c apiClient) cross(ctx context.Context, delay time.Duration, cuts ...Partition) error {
	for ; wakeup.Sleep(ctx, delay); delay = retransmitInterval {
		if c.process.sockets.Exited() {
			return syscall.ECONNABORTED
		}
		if !slices.ContainsFunc(cuts, c.process.node.has) {
			return nil
		}
	}
	return ctx.Err()
}

// receive waits for the arrival of what the server has sent at some time.
func (c apiClient) receive(ctx context.Context, sent time.Time) error {
	delay := apiLatency
	if c.process.node.has(SlowAPI) {
		delay += slowAPIDelay
	}
	return c.cross(ctx, delay-time.Since(sent), API, All)
}

// request calls handle under the server's mutex. That takes effect even if the response is lost.
func (c apiClient) request(ctx context.Context, handle func() error) error {
	if err := c.cross(ctx, apiLatency, API, APIRequests, All); err != nil {
		return err
	}
	var result error = syscall.ECONNREFUSED
	c.server.mu.Lock()
	if !c.server.stopped {
		result = handle()
	}
	c.server.mu.Unlock()
	if err := c.receive(ctx, time.Now()); err != nil {
		return err
	}
	return result
}

func (c apiClient) Get(ctx context.Context, name string, _ metav1.GetOptions) (lease *coordinationv1.Lease, err error) {
	err = c.request(ctx, func() error {
		if lease = c.server.lease(); lease == nil {
			return apierrors.NewNotFound(leaseResource, name)
		}
		return nil
	})
	return onSuccess(lease, err)
}

func (c apiClient) Create(ctx context.Context, lease *coordinationv1.Lease, _ metav1.CreateOptions) (*coordinationv1.Lease, error) {
	err := c.request(ctx, func() error {
		if len(c.server.versions) > 0 {
			return apierrors.NewAlreadyExists(leaseResource, lease.Name)
		}
		lease = c.server.store(lease)
		return nil
	})
	return onSuccess(lease, err)
}

func (c apiClient) Update(ctx context.Context, lease *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	err := c.request(ctx, func() error {
		if lease.ResourceVersion != strconv.Itoa(len(c.server.versions)) {
			return apierrors.NewConflict(leaseResource, lease.Name, errors.New("the object has been modified"))
		}
		lease = c.server.store(lease)
		return nil
	})
	return onSuccess(lease, err)
}

func onSuccess(lease *coordinationv1.Lease, err error) (*coordinationv1.Lease, error) {
	if err != nil {
		return nil, err
	}
	return lease, nil
}

func (c apiClient) Watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	next, _ := strconv.Atoi(options.ResourceVersion) // It is empty while the Lease is missing.
	if err := c.request(ctx, func() error { return nil }); err != nil {
		return nil, err
	}
	events := make(chan watch.Event)
	go c.stream(ctx, next, events)
	return watch.NewProxyWatcher(events), nil
}

// stream sends the versions from an index on, until ctx ends or the server stops.
func (c apiClient) stream(ctx context.Context, next int, events chan<- watch.Event) {
	defer close(events)
	for ctx.Err() == nil {
		c.server.mu.Lock()
		pending, changed, stopped := c.server.versions[next:], c.server.leaseChanged, c.server.stopped
		c.server.mu.Unlock()
		for _, version := range pending {
			if c.receive(ctx, version.at) != nil {
				return
			}
			c.process.sockets.Await()
			select {
			case <-ctx.Done():
			case events <- watch.Event{Type: watch.Modified, Object: version.lease.DeepCopy()}:
			}
		}
		if next += len(pending); stopped {
			return
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// adaptiveLeases is what cmd/director passes as Config.Leases.
type adaptiveLeases interface {
	election.Leases
	election.Adaptive
}

// pausableLeases keeps a paused process from starting requests. It wraps the client that measures the
// latency, which would otherwise take the pause for a slow server.
type pausableLeases struct {
	adaptiveLeases
	process *process
}

// await returns the context of a request that starts after the current pause, and so has all of its time left.
func (l pausableLeases) await(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, limited := ctx.Deadline()
	timeout := time.Until(deadline)
	if l.process.sockets.Await() && limited {
		return context.WithTimeout(context.WithoutCancel(ctx), timeout)
	}
	return ctx, func() {}
}

func (l pausableLeases) Get(ctx context.Context, name string, options metav1.GetOptions) (*coordinationv1.Lease, error) {
	ctx, cancel := l.await(ctx)
	defer cancel()
	defer l.process.sockets.Await()
	return l.adaptiveLeases.Get(ctx, name, options)
}

func (l pausableLeases) Update(ctx context.Context, lease *coordinationv1.Lease, options metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	ctx, cancel := l.await(ctx)
	defer cancel()
	defer l.process.sockets.Await()
	return l.adaptiveLeases.Update(ctx, lease, options)
}
