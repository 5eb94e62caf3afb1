package draindelay

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/controllers/directornodes"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

// minExpected is how long a node is expected back, unless the delay is longer. It covers a reboot.
const minExpected = 10 * time.Minute

// state is a view with the objects behind it, which must not be modified.
type state struct {
	view

	// owner is the director's pod, and pod is its delay pod or nil. pods are the delay pods of all pools.
	owner, pod *corev1.Pod
	pods       []corev1.Pod
	directors  []v1alpha1.Director
}

// director returns the Director of a node, or one without a status.
func (s *state) director(node string) *v1alpha1.Director {
	if i := slices.IndexFunc(s.directors, func(d v1alpha1.Director) bool { return d.Name == node }); i >= 0 {
		return &s.directors[i]
	}
	return &v1alpha1.Director{Name: node}
}

// read takes pods, Directors and Nodes from reader, and the membership in pools from the cache.
func (c *Controller) read(ctx context.Context, reader client.Reader) (*state, error) {
	owner, err := c.ownPod(ctx)
	if err != nil {
		return nil, err
	}
	var pods corev1.PodList
	delayPods := client.MatchingLabels{director.ComponentLabel: Component}
	if err := reader.List(ctx, &pods, client.InNamespace(owner.Namespace), delayPods); err != nil {
		return nil, fmt.Errorf("listing drain delay pods: %w", err)
	}
	var directors v1alpha1.DirectorList
	if err := reader.List(ctx, &directors, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("listing Directors: %w", err)
	}
	s := &state{owner: owner, pods: pods.Items, directors: directors.Items}
	if i := slices.IndexFunc(s.pods, func(pod corev1.Pod) bool { return pod.Name == podName(owner) }); i >= 0 {
		s.pod = &s.pods[i]
	}
	pool, err := director.PoolOf(ctx, c.Client, c.Node, c.Installation)
	if err != nil || pool == nil || pool.Spec.ConnectionSync.Mode == v1alpha1.ConnectionSyncDisabled {
		return s, err
	}
	return s, c.readMembers(ctx, reader, pool, s)
}

func (c *Controller) readMembers(ctx context.Context, reader client.Reader, pool *v1alpha1.DirectorPool, s *state) error {
	selector, _ := metav1.LabelSelectorAsSelector(&pool.Spec.NodeSelector) // PoolOf returns no pool with an invalid one.
	// A pool can select nodes on which the DaemonSet starts no director.
	scheduled, _ := labels.SelectorFromSet(s.owner.Spec.NodeSelector).Requirements()
	var nodes corev1.NodeList
	if err := reader.List(ctx, &nodes, client.MatchingLabelsSelector{Selector: selector.Add(scheduled...)}); err != nil {
		return fmt.Errorf("listing the nodes of DirectorPool %s: %w", pool.Name, err)
	}
	own := s.director(c.Node)
	s.warm = !peers.FromDirector(own).Cold
	for i := range nodes.Items {
		node := &nodes.Items[i]
		joins, err := director.PoolOf(ctx, c.Client, node.Name, director.Installation{})
		switch {
		case err != nil:
			return err
		case node.Name == own.Name:
			s.self = c.memberOf(node, pool, s)
		case joins == nil || joins.Name == pool.Name: // The cache may lack a new node.
			s.others = append(s.others, c.memberOf(node, pool, s))
		}
	}
	return nil
}

func (c *Controller) memberOf(node *corev1.Node, pool *v1alpha1.DirectorPool, s *state) member {
	ready, reported := readyCondition(node), s.director(node.Name)
	m := member{name: node.Name, ready: ready.Status == corev1.ConditionTrue, cordoned: director.Draining(node)}
	if pool.Spec.BGP != nil {
		m.rack = node.Labels[pool.Spec.BGP.RackLabel]
	}
	// A Director keeps its status across a reboot, and a Node stays ready for a while after its power has failed.
	current := m.ready && reported.Status.BootID == node.Status.NodeInfo.BootID && c.WarmCandidate(node.Name)
	m.capable = current && directornodes.Succeeds(reported, s.director(c.Node))
	for i := range s.pods {
		if pod := &s.pods[i]; pod.Spec.NodeName == node.Name && pod.Status.Phase == corev1.PodRunning {
			m.hasPod, m.evicted = true, evictedAt(pod)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// Any ready node may replace a lost peer, and a quick reboot need not change the Ready condition.
	lostAt := c.capableAt[m.rack]
	if m.capable {
		lostAt = c.stayedAt[m.rack] // It only lacks an uncordon, which may never come.
	}
	maySucceed := m.ready && c.isRecent(lostAt)
	m.expected = maySucceed || c.isRecent(ready.LastTransitionTime.Time)
	return m
}

func (c *Controller) isRecent(at time.Time) bool { return c.Now().Sub(at) < max(c.Delay, minExpected) }

// ownPod returns the director's pod, with the fields that the cache omits.
func (c *Controller) ownPod(ctx context.Context) (*corev1.Pod, error) {
	if pod := c.owner.Load(); pod != nil {
		return pod, nil
	}
	var pods corev1.PodList
	err := c.Client.List(ctx, &pods, client.InNamespace(c.Installation.Namespace), client.UnsafeDisableDeepCopy)
	i := slices.IndexFunc(pods.Items, func(pod corev1.Pod) bool { return pod.UID == c.Installation.PodUID })
	if err != nil || i < 0 {
		return nil, fmt.Errorf("finding the director's own pod: %w", cmp.Or(err, fmt.Errorf("no pod has the UID %s", c.Installation.PodUID)))
	}
	pod := &corev1.Pod{}
	if err := c.Live.Get(ctx, client.ObjectKeyFromObject(&pods.Items[i]), pod); err != nil {
		return nil, fmt.Errorf("reading the director's own pod: %w", err)
	}
	c.owner.Store(pod)
	return pod, nil
}

// evictedAt returns when a pod was first deleted, or zero. A second deletion does not change the result.
func evictedAt(pod *corev1.Pod) time.Time {
	if pod.DeletionTimestamp == nil {
		return time.Time{}
	}
	return pod.DeletionTimestamp.Add(-gracePeriod(pod))
}

func gracePeriod(pod *corev1.Pod) time.Duration {
	return time.Duration(ptr.Deref(pod.DeletionGracePeriodSeconds, 0)) * time.Second
}

func readyCondition(node *corev1.Node) corev1.NodeCondition {
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			return condition
		}
	}
	return corev1.NodeCondition{}
}
