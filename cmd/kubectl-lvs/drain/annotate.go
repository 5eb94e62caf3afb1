package drain

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
)

// Resolve finds the pods of a Node. Call it before the other methods.
func (s *Subject) Resolve(ctx context.Context, c client.Reader) error {
	if s.Node == "" {
		return nil
	}
	var pods corev1.PodList
	err := c.List(ctx, &pods, client.MatchingFields{"spec.nodeName": s.Node})
	for i := range pods.Items {
		s.pods[client.ObjectKeyFromObject(&pods.Items[i])] = true
	}
	return err
}

// Set drains or enables the subject. It returns what it has changed, also with an error.
func (s *Subject) Set(ctx context.Context, c client.Client, servers []v1alpha1.VirtualServer, o *overview.Overview, drained bool) ([]string, error) {
	if s.Address.IsValid() {
		return s.setAddress(ctx, c, servers, o, drained)
	}
	name := "node/" + s.Node
	object := client.Object(&corev1.Node{Name: s.Node})
	if s.Node == "" {
		name = "pod/" + s.Pod.Name
		object = &corev1.Pod{Namespace: s.Pod.Namespace, Name: s.Pod.Name}
	}
	state := map[bool]v1alpha1.RealServerState{true: v1alpha1.RealServerDrained}[drained]
	if err := cluster.Annotate(ctx, c, object, v1alpha1.AnnotationState, string(state)); err != nil {
		return nil, err
	}
	return []string{name}, nil
}

func (s *Subject) setAddress(
	ctx context.Context, c client.Client, servers []v1alpha1.VirtualServer, o *overview.Overview, drained bool,
) (changed []string, err error) {
	selected := map[client.ObjectKey]bool{}
	for i := range o.Ports {
		if port := &o.Ports[i]; slices.ContainsFunc(port.Servers, func(server overview.Server) bool { return s.matches(port, &server) }) {
			selected[client.ObjectKey{Namespace: port.Namespace, Name: port.VirtualServer}] = true
		}
	}
	for i := range servers {
		vs, key := &servers[i], client.ObjectKeyFromObject(&servers[i])
		listed := slices.IndexFunc(vs.Spec.RealServers, func(r v1alpha1.RealServer) bool { return s.isAddress(string(r.Address)) })
		annotated := slices.ContainsFunc(strings.Split(vs.Annotations[v1alpha1.AnnotationDrainedServers], ","), s.isAddress)
		if s.VirtualServer != "" && s.VirtualServer != vs.Name || !selected[key] && listed < 0 && !annotated {
			continue
		}
		if !drained && listed >= 0 && slices.Contains(inactive, vs.Spec.RealServers[listed].State) {
			return changed, fmt.Errorf("spec.realServers of VirtualServer %s sets the state of %s; change it there", key, s.Address)
		}
		if err := s.editList(ctx, c, key, drained); err != nil {
			return changed, err
		}
		changed = append(changed, fmt.Sprintf("%s in virtualserver %s", s.Address, key))
	}
	if len(changed) == 0 {
		return nil, fmt.Errorf("no VirtualServer has the real server %s; see --namespace and --all-namespaces", s.Address)
	}
	return changed, nil
}

var inactive = []v1alpha1.RealServerState{v1alpha1.RealServerDrained, v1alpha1.RealServerDisabled}

func (s *Subject) isAddress(text string) bool {
	addr, err := netip.ParseAddr(strings.TrimSpace(text))
	return err == nil && addr.Unmap() == s.Address
}

// editList changes one entry of the annotation. It keeps the others, including those of a concurrent drain.
func (s *Subject) editList(ctx context.Context, c client.Client, key client.ObjectKey, drained bool) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		var vs v1alpha1.VirtualServer
		if err := c.Get(ctx, key, &vs); err != nil {
			return err
		}
		entries := slices.DeleteFunc(strings.Split(vs.Annotations[v1alpha1.AnnotationDrainedServers], ","), func(entry string) bool {
			return strings.TrimSpace(entry) == "" || s.isAddress(entry)
		})
		if drained {
			entries = append(entries, s.Address.String())
		}
		return cluster.Annotate(ctx, c, &vs, v1alpha1.AnnotationDrainedServers, strings.Join(entries, ","))
	})
}
