//go:build rig

package native

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// soakApp is a Service with its pods.
type soakApp struct {
	namespace, name string
	// local apps have only pods on the node of the real agent.
	local   bool
	sticky  bool
	pods    []*corev1.Pod
	servers []v1alpha1.VirtualServer
}

// etcd writes pods and deletes keys directly, which is ten times as fast as the API server. A key that ends in a slash is a prefix.
func (s *soak) etcd(t *testing.T, pods []*corev1.Pod, deleted []string) {
	t.Helper()
	var operations []any
	for _, pod := range pods {
		value, err := runtime.Encode(protobuf.NewSerializer(s.API.Scheme(), s.API.Scheme()), pod)
		rigtest.Must(t, err)
		operations = append(operations, map[string]any{"requestPut": map[string][]byte{"key": []byte("/registry/pods/" + pod.Namespace + "/" + pod.Name), "value": value}})
	}
	for _, key := range deleted {
		keys := map[string][]byte{"key": []byte("/registry/" + key)}
		if prefix, found := strings.CutSuffix(key, "/"); found {
			keys["range_end"] = []byte("/registry/" + prefix + "0")
		}
		operations = append(operations, map[string]any{"requestDeleteRange": keys})
	}
	// A watch can miss the events of one transaction, because they share a revision.
	for _, operation := range operations {
		body, err := json.Marshal(map[string]any{"success": []any{operation}})
		rigtest.Must(t, err)
		response, err := http.Post("http://"+network.Etcd+"/v3/kv/txn", "application/json", bytes.NewReader(body))
		rigtest.Must(t, err)
		var text bytes.Buffer
		_, err = text.ReadFrom(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("writing to etcd: %s: %s: %v", response.Status, &text, err)
		}
	}
}

func (s *soak) newPod(app *soakApp, onWorker bool) *corev1.Pod {
	n := s.next("pods")
	node, second := s.nodes[n%len(s.nodes)], 160
	if onWorker {
		node, second = s.worker.Name, 128
		s.next("pods of the agent")
	}
	ip := fmt.Sprintf("10.%d.%d.%d", second+n/62500, 1+n/250%250, 1+n%250)
	return &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		Namespace: app.namespace, Name: fmt.Sprint(app.name, "-", n), UID: uuid.NewUUID(), CreationTimestamp: metav1.Now(),
		Labels: map[string]string{"app": app.name, "pod-template-hash": fmt.Sprint("hash", n/podsPerApp)},
		Spec:   corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "main", Image: "none"}}},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}},
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
		},
	}
}

func podKeys(pods []*corev1.Pod) (keys []string) {
	for _, pod := range pods {
		keys = append(keys, "pods/"+pod.Namespace+"/"+pod.Name)
	}
	return keys
}

// replacePods gives each app new pods, half of them on the node of the real agent.
func (s *soak) replacePods(t *testing.T, apps []*soakApp, count int) {
	t.Helper()
	for _, app := range apps {
		old := app.pods
		app.pods = nil
		slice := &discoveryv1.EndpointSlice{
			AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8080))}},
			Namespace: app.namespace, Name: app.name, Labels: map[string]string{
				discoveryv1.LabelServiceName: app.name, discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io",
			},
		}
		for n := range count {
			pod := s.newPod(app, app.local || n%2 == 0)
			app.pods = append(app.pods, pod)
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
				Addresses: []string{pod.Status.PodIP}, NodeName: &pod.Spec.NodeName,
				Conditions: discoveryv1.EndpointConditions{Ready: new(true), Serving: new(true), Terminating: new(false)},
				TargetRef:  &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
			})
		}
		s.etcd(t, app.pods, nil)
		if old == nil {
			rigtest.Must(t, s.API.Create(t.Context(), slice))
		} else {
			rigtest.Must(t, s.API.Update(t.Context(), slice))
		}
		s.etcd(t, nil, podKeys(old))
	}
	if apps[0].servers != nil {
		s.reportNodes(t, apps)
	}
}

// reportNodes writes what the agents of the simulated nodes would.
func (s *soak) reportNodes(t *testing.T, apps []*soakApp) {
	t.Helper()
	for _, node := range s.nodes {
		servers, pods := sets.New[string](), sets.New[string]()
		for _, app := range slices.Concat(s.apps, apps) {
			for _, pod := range app.pods {
				if pod.Spec.NodeName == node && app.servers != nil {
					servers.Insert(app.namespace + "/" + app.servers[0].Name)
					pods.Insert(string(pod.UID))
				}
			}
		}
		var agent v1alpha1.RealServerNode
		rigtest.Must(t, s.API.Get(t.Context(), client.ObjectKey{Name: node}, &agent))
		agent.Status.VirtualServers, agent.Status.HandedOnPods = sets.List(servers), sets.List(pods)
		rigtest.Must(t, s.API.Status().Update(t.Context(), &agent))
	}
}

// expose creates the apps' namespaces, pods and Services, and waits until they are in service. Local apps use egress.
func (s *soak) expose(t *testing.T, apps []*soakApp, pods int) {
	t.Helper()
	for _, app := range apps {
		rigtest.Must(t, client.IgnoreAlreadyExists(s.API.Create(t.Context(), &corev1.Namespace{Name: app.namespace})))
	}
	s.replacePods(t, apps, pods)
	for _, app := range apps {
		service := &corev1.Service{Namespace: app.namespace, Name: app.name, Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": app.name}, AllocateLoadBalancerNodePorts: new(false),
			Ports: []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromInt32(8080)}},
		}}
		if app.local {
			service.Annotations = map[string]string{"lvs-operator.io/egress": "true"}
		}
		if app.sticky {
			service.Spec.SessionAffinity = corev1.ServiceAffinityClientIP
		}
		// Half of the Services request an address that was never used.
		if n := s.next("Services"); n%2 == 0 {
			service.Spec.LoadBalancerIP = fmt.Sprintf("10.10.%d.%d", 130+n/250, 1+n%250)
		}
		rigtest.Must(t, s.API.Create(t.Context(), service))
	}
	for _, app := range apps {
		rigtest.Eventually(t, soakTimeout, func() error {
			var list v1alpha1.VirtualServerList
			err := s.API.List(t.Context(), &list, client.InNamespace(app.namespace), client.MatchingLabels{v1alpha1.LabelService: app.name})
			if err != nil || len(list.Items) == 0 {
				return fmt.Errorf("%s/%s has no VirtualServer: %w", app.namespace, app.name, err)
			}
			app.servers = list.Items
			return nil
		})
	}
	s.reportNodes(t, apps)
	s.awaitAgent(t, apps)
	for _, app := range apps {
		rigtest.Eventually(t, soakTimeout, func() error {
			var service corev1.Service
			err := s.API.Get(t.Context(), client.ObjectKey{Namespace: app.namespace, Name: app.name}, &service)
			if err != nil || len(service.Status.LoadBalancer.Ingress) == 0 {
				return fmt.Errorf("%s/%s has no announced address: %w, %+v", app.namespace, app.name, err, service.Status)
			}
			return nil
		})
	}
}

// awaitAgent waits until the real agent forwards to its pods. The statuses of VirtualServers may follow 10 s later.
func (s *soak) awaitAgent(t *testing.T, apps []*soakApp) {
	t.Helper()
	rigtest.Eventually(t, soakTimeout, func() error {
		var agent v1alpha1.RealServerNode
		err := s.API.Get(t.Context(), client.ObjectKey{Name: s.worker.Name}, &agent)
		for _, app := range apps {
			for _, pod := range app.pods {
				if pod.Spec.NodeName == s.worker.Name && !slices.Contains(agent.Status.HandedOnPods, string(pod.UID)) {
					return fmt.Errorf("the agent does not forward to %s/%s: %w, %+v", pod.Namespace, pod.Name, err, agent.Status.Conditions)
				}
			}
		}
		return nil
	})
}

// endReservations deletes the AddressClaims without holders. In real time, those of one day would remain and be reused.
func (s *soak) endReservations(t *testing.T) {
	t.Helper()
	var claims v1alpha1.AddressClaimList
	rigtest.Must(t, s.API.List(t.Context(), &claims))
	for _, claim := range claims.Items {
		if len(claim.Spec.Holders) == 0 {
			rigtest.Must(t, client.IgnoreNotFound(s.API.Delete(t.Context(), &claim)))
			s.next("claims deleted")
		}
	}
}

// await waits until the statuses show the apps' current pods in service.
func (s *soak) await(t *testing.T, apps []*soakApp) {
	t.Helper()
	for _, app := range apps {
		rigtest.Eventually(t, soakTimeout, func() error {
			var vs v1alpha1.VirtualServer
			err := s.API.Get(t.Context(), client.ObjectKeyFromObject(&app.servers[0]), &vs)
			counts := vs.Status.RealServerCounts
			stale := slices.ContainsFunc(vs.Status.RealServers, func(server v1alpha1.RealServerStatus) bool {
				return !slices.ContainsFunc(app.pods, func(pod *corev1.Pod) bool { return pod.Status.PodIP == server.Address })
			})
			if err != nil || stale || !meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) || counts == nil || int(counts.Ready) != len(app.pods) {
				return fmt.Errorf("%s/%s is not in service: %w, stale %t, %+v, %+v", app.namespace, app.name, err, stale, counts, vs.Status.Conditions)
			}
			return nil
		})
	}
}

// remove does what the namespace controller and the garbage collector do for deleted namespaces.
func (s *soak) remove(t *testing.T, apps []*soakApp) {
	t.Helper()
	var all errgroup.Group
	for _, app := range apps {
		s.etcd(t, nil, podKeys(app.pods))
		all.Go(func() error {
			ctx, named := t.Context(), metav1.ObjectMeta{Namespace: app.namespace, Name: app.name}
			namespace := &corev1.Namespace{Name: app.namespace}
			err := errors.Join(s.API.Delete(ctx, namespace), s.API.Delete(ctx, &corev1.Service{ObjectMeta: named}),
				s.API.Delete(ctx, &discoveryv1.EndpointSlice{ObjectMeta: named}), client.IgnoreNotFound(s.API.Delete(ctx, &app.servers[0])),
				s.API.DeleteAllOf(ctx, &corev1.Event{}, client.InNamespace(app.namespace)), s.API.Get(ctx, client.ObjectKeyFromObject(namespace), namespace))
			namespace.Spec.Finalizers = nil
			return errors.Join(err, s.API.SubResource("finalize").Update(ctx, namespace))
		})
	}
	rigtest.Must(t, all.Wait())
}
