// Package draindelay makes the drain of a director's node wait until another director has the connections.
//
// A drain skips the pods of a DaemonSet, but waits for all others to terminate. Each director therefore keeps a delay
// pod on its node, which exits after its eviction only once the director releases it. The eviction always succeeds,
// and the kubelet enforces the bound, so no fault of a director can block a drain.
//
// Start with [Controller.Reconcile], which maintains the pod. The pod runs [Wait], [Controller.ServeHTTP] answers it,
// and view.decide makes the decision.
package draindelay

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/director"
)

// Component is the delay pod's value of director.ComponentLabel, and the name of its container and its subcommand.
const Component = "drain-delay"

const (
	// resyncInterval is how often the cache and gossip are checked for changes of other nodes.
	resyncInterval = 10 * time.Second
	// replacementDelay is the time between attempts to create a pod, and how long one that was deleted on an uncordoned
	// node stays away. A tool that only taints the node evicts pods until it finds none.
	replacementDelay = 2 * time.Minute

	// reasonUnavailable means that the drain delay pod was refused, so a drain of this node does not wait for another director.
	//   - Event (Director)
	reasonUnavailable = "DrainDelayUnavailable"
)

// Controller maintains the local director's delay pod, and decides when it may exit.
type Controller struct {
	Client client.Client
	// Live bypasses the cache.
	Live         client.Reader
	Installation director.Installation
	Node         string
	// Delay is the longest time for which a drain waits.
	Delay time.Duration
	// Address is the host and port at which ServeHTTP is reachable.
	Address string
	// WarmCandidate reports whether a peer is alive, a candidate and not cold, according to gossip.
	WarmCandidate func(node string) bool
	Events        events.EventRecorder
	Now           func() time.Time

	owner atomic.Pointer[corev1.Pod]

	// The following fields belong to Reconcile. present means that it last saw an intact pod.
	present, warned bool
	pausedUntil     time.Time

	mu sync.Mutex
	// capableAt and stayedAt are when member.capable and member.stays were last true for any peer in each rack.
	capableAt, stayedAt map[string]time.Time
	// draining means that the cache shows an evicted pod on a cordoned node.
	draining bool
	eviction eviction
}

// SetupWithManager starts the controller with the manager.
func (c *Controller) SetupWithManager(mgr manager.Manager) error {
	self := handler.EnqueueRequestsFromMapFunc(func(context.Context, client.Object) []reconcile.Request { return []reconcile.Request{{}} })
	ownNode := predicate.NewPredicateFuncs(func(node client.Object) bool { return node.GetName() == c.Node })
	delayPods := predicate.NewPredicateFuncs(func(pod client.Object) bool { return pod.GetLabels()[director.ComponentLabel] == Component })
	return builder.ControllerManagedBy(mgr).
		Named("draindelay").
		Watches(&corev1.Pod{}, self, builder.WithPredicates(delayPods)).
		Watches(&corev1.Node{}, self, builder.WithPredicates(ownNode)).
		Watches(&v1alpha1.Director{}, self).
		Watches(&v1alpha1.DirectorPool{}, self).
		Complete(c)
}

// Reconcile creates or deletes the pod, and deletes those that would hold up the drain of a dead node.
func (c *Controller) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	s, err := c.read(ctx, c.Client)
	if err != nil {
		return reconcile.Result{}, err
	}
	for i := range s.pods {
		var node corev1.Node
		pod := &s.pods[i]
		terminates := pod.DeletionTimestamp != nil && c.Client.Get(ctx, client.ObjectKey{Name: pod.Spec.NodeName}, &node) == nil
		if terminates && readyCondition(&node).Status != corev1.ConditionTrue {
			c.remove(ctx, pod) // No kubelet would confirm that it has exited.
		}
	}
	hadSuccessor := c.remember(s)
	// A director is not alone while a tool replaces the Node of its only peer.
	alone := len(s.others) == 0 && !hadSuccessor
	needed := s.self.name != "" && !alone
	c.present = c.present && needed
	if needed {
		c.maintain(ctx, s)
	} else if s.pod != nil {
		c.remove(ctx, s.pod)
	}
	return reconcile.Result{RequeueAfter: resyncInterval}, nil
}

// remember records what ServeHTTP cannot read, and reports whether a peer of this rack was capable recently.
func (c *Controller) remember(s *state) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draining = s.self.cordoned && s.pod != nil && s.pod.DeletionTimestamp != nil
	if c.stayedAt == nil {
		c.capableAt, c.stayedAt = map[string]time.Time{}, map[string]time.Time{}
	}
	for _, m := range s.others {
		if m.capable {
			c.capableAt[m.rack] = c.Now()
		}
		if m.stays() {
			c.stayedAt[m.rack] = c.Now()
		}
	}
	return c.isRecent(c.capableAt[s.self.rack])
}

// maintain replaces a missing or finished pod.
func (c *Controller) maintain(ctx context.Context, s *state) {
	now, deleted := c.Now(), s.pod == nil || s.pod.DeletionTimestamp != nil
	finished := !deleted && slices.Contains([]corev1.PodPhase{corev1.PodFailed, corev1.PodSucceeded}, s.pod.Status.Phase)
	if s.self.cordoned {
		c.pausedUntil = time.Time{} // The cache can show the cordon later than the eviction.
	} else if c.present && deleted {
		c.pausedUntil = now.Add(replacementDelay)
	}
	c.present = !deleted && !finished
	switch {
	case c.present && s.pod.Status.Phase == corev1.PodRunning:
		c.pausedUntil, c.warned = time.Time{}, false
	// A kubelet that is shutting its node down reports it as not ready, and rejects new pods.
	case s.self.cordoned, !s.self.ready, now.Before(c.pausedUntil):
	case finished:
		c.remove(ctx, s.pod)
	case s.pod == nil:
		c.pausedUntil = now.Add(replacementDelay)
		c.create(ctx, s)
	}
}

func (c *Controller) create(ctx context.Context, s *state) {
	err := client.IgnoreAlreadyExists(c.Client.Create(ctx, c.podFor(s.owner)))
	if err == nil {
		return
	}
	log.FromContext(ctx).Error(err, "Failed to create the drain delay pod")
	if _, refused := errors.AsType[*apierrors.StatusError](err); refused && !c.warned {
		c.warned = true
		c.Events.Eventf(s.director(c.Node), nil, corev1.EventTypeWarning, reasonUnavailable, "Create",
			"a drain of this node will not wait for another director; allow the pod, or set the chart value director.drainDelay to 0: %.800s", err)
	}
}

// remove deletes a pod without a grace period, because it has no state. The next Reconcile retries after a failure.
func (c *Controller) remove(ctx context.Context, pod *corev1.Pod) {
	if err := c.Client.Delete(ctx, pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID}); client.IgnoreNotFound(err) != nil {
		log.FromContext(ctx).Error(err, "Failed to delete a drain delay pod", "pod", pod.Name)
	}
}

func podName(owner *corev1.Pod) string { return owner.Name + "-" + Component }

// podFor returns the delay pod of a director's pod. The chart's admission policy lists the same fields.
func (c *Controller) podFor(owner *corev1.Pod) *corev1.Pod {
	container := corev1.Container{
		Name: Component, Command: []string{"/director", Component, "--director=" + c.Address},
		Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1m"), corev1.ResourceMemory: resource.MustParse("16Mi")},
			Limits:   corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("64Mi")},
		},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
	}
	for _, own := range owner.Spec.Containers {
		if own.Name == director.ComponentDirector {
			container.Image, container.ImagePullPolicy = own.Image, own.ImagePullPolicy
		}
	}
	return &corev1.Pod{
		Namespace: owner.Namespace, Name: podName(owner),
		Labels:      map[string]string{"app.kubernetes.io/name": "lvs-operator", director.ComponentLabel: Component},
		Annotations: map[string]string{"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"},
		// Without a controller, kubectl drain demands --force. With this one, the pod goes with any version of the director.
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: owner.Name, UID: owner.UID, Controller: new(true)}},
		Spec: corev1.PodSpec{
			NodeName: c.Node, HostNetwork: true, Containers: []corev1.Container{container},
			TerminationGracePeriodSeconds: new(int64(math.Ceil(c.Delay.Seconds()))),
			ServiceAccountName:            owner.Spec.ServiceAccountName, ImagePullSecrets: owner.Spec.ImagePullSecrets,
			AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false),
			Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(int64(65532)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
		},
	}
}
