// Package bugreport implements kubectl lvs bug-report. Start with Collect; redact.go removes what
// could be a credential.
package bugreport

import (
	"archive/tar"
	"cmp"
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
	// logTimeout keeps a dead node from delaying the report. It ends when a log begins, because all logs share the user's link.
	logTimeout = 5 * time.Second
	// maxConcurrentLogs limits the logs in memory.
	maxConcurrentLogs = 32
)

// Report is the content of an archive, except for the logs, which Write copies from the cluster.
type Report struct {
	// Gaps lists the data that was unavailable. It is complete after Write.
	Gaps []string

	client *cluster.Client
	pods   []corev1.Pod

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
	r := &Report{Gaps: state.Gaps, client: c, pods: state.Pods, files: map[string]string{}}
	for name, items := range map[string]any{
		"virtualservers": state.VirtualServers, "directors": state.Directors, "realservernodes": state.RealServerNodes, "pods": state.Pods,
	} {
		r.addYAML(name, items)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		ports, gaps := c.Ports(ctx, state, state.Reporters(state.VirtualServers...), netip.Addr{})
		c.Close() // The port forwards are not needed again, and the logs need their memory.
		r.addYAML("status", overview.Build(state, ports, gaps, time.Now()), gaps...)
	})
	wg.Go(func() { r.addObjects(ctx, c, state, namespace) })
	server, err := c.ServerVersion(ctx)
	r.add("version.txt", version.Line("kubectl-lvs")+"\nKubernetes "+server+"\n", cluster.Gap(err, "read the Kubernetes version"))
	wg.Wait()
	return r, ctx.Err()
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

// copyLogs passes the logs of all pods to write, one at a time. It describes all unavailable logs in one gap.
func (r *Report) copyLogs(ctx context.Context, write func(name, text string) error) (gap string, _ error) {
	var (
		mu   sync.Mutex
		gaps []string
	)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentLogs)
	for i := range r.pods {
		group.Go(func() error {
			pod := &r.pods[i]
			logs, err := r.readLogs(ctx, pod)
			mu.Lock()
			defer mu.Unlock()
			gaps = cluster.MergeGaps(gaps, cluster.Gap(err, fmt.Sprintf("get pods/log of %s on %s", pod.Name, pod.Spec.NodeName)))
			for name, text := range logs {
				if err := write(name, string(text)); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}
	if err := group.Wait(); err != nil || len(gaps) == 0 {
		return "", err
	}
	if len(gaps) == 1 {
		return gaps[0], nil
	}
	return fmt.Sprintf("%s (logs of %d pods are missing; see missing-logs.txt)", gaps[0], len(gaps)), write("missing-logs.txt", lines(gaps))
}

// readLogs returns a pod's logs by file name, also with an error.
func (r *Report) readLogs(ctx context.Context, pod *corev1.Pod) (logs map[string][]byte, failure error) {
	if len(pod.Spec.Containers) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	logs = map[string][]byte{}
	read := func(suffix string, previous bool) {
		options := &corev1.PodLogOptions{Container: pod.Spec.Containers[0].Name, Previous: previous, TailLines: new(int64(maxLogLines))}
		timeout := time.AfterFunc(logTimeout, func() { cancel(fmt.Errorf("no response within %s", logTimeout)) })
		stream, err := r.client.Core.Pods(pod.Namespace).GetLogs(pod.Name, options).Stream(ctx)
		timeout.Stop()
		var text []byte
		if err == nil {
			text, err = io.ReadAll(stream) // The client's request timeout still applies.
			_ = stream.Close()
		}
		logs["logs/"+pod.Name+suffix], failure = text, cmp.Or(failure, context.Cause(ctx), err)
	}
	read(".log", false)
	if slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.RestartCount > 0 }) {
		read(".previous.log", true)
	}
	return logs, failure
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

// Write writes the report and the logs as a gzip-compressed tar archive. The logs are read only now, when all
// credentials that they may quote are known, so that none has to stay in memory.
func (r *Report) Write(ctx context.Context, out io.Writer) error {
	compressed := gzip.NewWriter(out)
	archive, quoted := tar.NewWriter(compressed), r.redactor.replacer()
	write := func(name, text string) error {
		text = quoted.Replace(text)
		if err := archive.WriteHeader(&tar.Header{Name: "lvs-bug-report/" + name, Mode: 0o600, Size: int64(len(text)), ModTime: time.Now()}); err != nil {
			return err
		}
		_, err := io.WriteString(archive, text)
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(r.files)) {
		if err := write(name, r.files[name]); err != nil {
			return err
		}
		delete(r.files, name)
	}
	gap, err := r.copyLogs(ctx, write)
	if err != nil {
		return err
	}
	r.Gaps = cluster.MergeGaps(r.Gaps, gap)
	return errors.Join(write("missing.txt", lines(r.Gaps)), archive.Close(), compressed.Close())
}

func lines(texts []string) string { return strings.Join(append(texts, ""), "\n") }
