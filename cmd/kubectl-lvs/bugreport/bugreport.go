// Package bugreport implements kubectl lvs bug-report. Start with Collect; redact.go removes what
// could be a credential.
package bugreport

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

const (
	maxLogLines = 5000
	// logTimeout keeps a dead node from delaying the report.
	logTimeout            = 5 * time.Second
	maxConcurrentRequests = 16
)

// Report is the content of an archive.
type Report struct {
	// Gaps lists the data that was unavailable.
	Gaps []string

	mu       sync.Mutex
	files    map[string]string
	redactor redactor
}

// Collect reads what the user may read: all namespaces, or else the given one.
func Collect(ctx context.Context, c *cluster.Client, namespace string) (*Report, error) {
	state, err := c.State(ctx, "", namespace)
	if err != nil {
		return nil, err
	}
	if state.AllNamespaces {
		namespace = ""
	}
	r := &Report{Gaps: state.Gaps, files: map[string]string{}}
	for name, items := range map[string]any{
		"virtualservers": state.VirtualServers, "directors": state.Directors, "realservernodes": state.RealServerNodes, "pods": state.Pods,
	} {
		r.addYAML(name, items)
	}
	var group errgroup.Group
	group.SetLimit(maxConcurrentRequests)
	group.Go(func() error {
		ports, gaps := c.Ports(ctx, state, state.Reporters(state.VirtualServers...), netip.Addr{})
		r.addYAML("status", overview.Build(state, ports, gaps, time.Now()), gaps...)
		return nil
	})
	group.Go(func() error { r.addObjects(ctx, c, state, namespace); return nil })
	for i := range state.Pods {
		group.Go(func() error { r.addLogs(ctx, c, &state.Pods[i]); return nil })
	}
	server, err := c.ServerVersion(ctx)
	r.add("version.txt", version.Line("kubectl-lvs")+"\nKubernetes "+server+"\n", cluster.Gap(err, "read the Kubernetes version"))
	return r, errors.Join(group.Wait(), ctx.Err())
}

func (r *Report) addObjects(ctx context.Context, c *cluster.Client, state *cluster.State, namespace string) {
	for name, list := range map[string]client.ObjectList{
		"directorpools": &v1alpha1.DirectorPoolList{}, "addressclaims": &v1alpha1.AddressClaimList{}, "nodes": &corev1.NodeList{},
		"leases": &coordinationv1.LeaseList{}, "daemonsets": &appsv1.DaemonSetList{},
	} {
		r.addYAML(name, list, cluster.Gap(c.List(ctx, list, client.InNamespace(c.Operator)), "list "+name))
	}
	var (
		services  corev1.ServiceList
		endpoints discoveryv1.EndpointSliceList
		events    corev1.EventList
	)
	list := func(name string, into client.ObjectList) string {
		return cluster.Gap(c.List(ctx, into, client.InNamespace(namespace)), "list "+name)
	}
	gaps := []string{list("services", &services), list("endpointslices", &endpoints), list("events", &events)}
	used := map[string]bool{}
	for i := range state.VirtualServers {
		used[state.VirtualServers[i].Namespace+"/"+state.VirtualServers[i].Spec.ServiceName] = true
	}
	r.addYAML("services", slices.DeleteFunc(services.Items, func(s corev1.Service) bool {
		return s.Spec.Type != corev1.ServiceTypeLoadBalancer && !used[s.Namespace+"/"+s.Name]
	}), gaps...)
	r.addYAML("endpointslices", slices.DeleteFunc(endpoints.Items, func(s discoveryv1.EndpointSlice) bool {
		return !used[s.Namespace+"/"+s.Labels[discoveryv1.LabelServiceName]]
	}))
	r.addYAML("events", slices.DeleteFunc(events.Items, func(e corev1.Event) bool {
		return e.Namespace != c.Operator && !strings.HasPrefix(e.ReportingController, "lvs-")
	}))
}

func (r *Report) addLogs(ctx context.Context, c *cluster.Client, pod *corev1.Pod) {
	if len(pod.Spec.Containers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	restarted := slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.RestartCount > 0 })
	for suffix, previous := range map[string]bool{".log": false, ".previous.log": true} {
		if previous && !restarted {
			continue
		}
		options := &corev1.PodLogOptions{Container: pod.Spec.Containers[0].Name, Previous: previous, TailLines: new(int64(maxLogLines))}
		text, err := c.Core.Pods(pod.Namespace).GetLogs(pod.Name, options).DoRaw(ctx)
		r.add("logs/"+pod.Name+suffix, string(text), cluster.Gap(err, fmt.Sprintf("get pods/log of %s on %s", pod.Name, pod.Spec.NodeName)))
	}
}

func (r *Report) add(name, text string, gaps ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files[name], r.Gaps = text, cluster.MergeGaps(r.Gaps, gaps...)
}

func (r *Report) addYAML(name string, value any, gaps ...string) {
	r.mu.Lock()
	text, err := r.redactor.marshal(value)
	r.mu.Unlock()
	r.add(name+".yaml", text, append(gaps, cluster.Gap(err, "encode "+name))...)
}

// Write writes the report as a gzip-compressed tar archive.
func (r *Report) Write(out io.Writer) error {
	r.add("missing.txt", strings.Join(append(r.Gaps, ""), "\n"))
	compressed := gzip.NewWriter(out)
	archive, quoted := tar.NewWriter(compressed), r.redactor.replacer()
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		text := quoted.Replace(r.files[name])
		if err := archive.WriteHeader(&tar.Header{Name: "lvs-bug-report/" + name, Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()}); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, text); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
