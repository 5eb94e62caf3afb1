// Package preflight implements kubectl lvs check. Gather reads the cluster, and Evaluate finds what
// is in the way of an installation, or keeps its pods from running. Advise compares a running one
// with the production checklist.
package preflight

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// Status is the result of one check.
type Status string

// The statuses. A Warning does not prevent the installation.
const (
	OK      Status = "ok"
	Warning Status = "warning"
	Failed  Status = "failed"
	Unknown Status = "unknown"
)

// Result is one line of the report.
type Result struct {
	Name    string `json:"name"`
	Status  Status `json:"status"`
	Message string `json:"message"`
}

var shorthand = regexp.MustCompile(`^((?:\d+\.){3})(\d+)-(\d+)$`)

// ParseRanges accepts what the chart's value range does, including "192.168.11.200 - 220".
func ParseRanges(texts []string) (ranges iprange.Ranges, err error) {
	for _, text := range texts {
		r, err := iprange.Parse(shorthand.ReplaceAllString(strings.ToLower(strings.Join(strings.Fields(text), "")), "$1$2-$1$3"))
		if err != nil {
			return nil, fmt.Errorf("--range: %w", err)
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

// Evaluate runs all checks. ranges are the addresses that the user plans to use, if known.
func Evaluate(f *Facts, ranges iprange.Ranges) (results []Result) {
	run := func(name, gap string, check func() (Status, string)) {
		result := Result{Name: name, Status: Unknown, Message: gap}
		if gap == "" {
			result.Status, result.Message = check()
		}
		results = append(results, result)
	}
	run("Kubernetes", "", f.kubernetes)
	run("nodes", f.Nodes.Gap, f.nodes)
	run("kernels", f.Nodes.Gap, f.kernels)
	run("Pod Security", f.Namespace.Gap, f.podSecurity)
	run("load balancers", f.DaemonSets.Gap, f.loadBalancers)
	run("host ports", f.DaemonSets.Gap, f.hostPorts)
	run("kube-proxy", f.KubeProxy.Gap, f.kubeProxy)
	run("Cilium", f.Cilium.Gap, f.cilium)
	if f.runsCalico() {
		run("Calico", f.CalicoBPF.Gap, f.calico)
	}
	if slices.ContainsFunc(ranges, func(r iprange.Range) bool { return r.First().Is6() }) {
		run("IPv6 VIPs", cmp.Or(f.Nodes.Gap, f.Cilium.Gap), f.ipv6VIPs)
	}
	if len(ranges) > 0 {
		run("addresses", cmp.Or(f.Nodes.Gap, f.Services.Gap), func() (Status, string) { return f.addresses(ranges) })
	}
	if len(f.Tables) > 0 {
		run("IPVS hash table", "", f.connectionTables)
	}
	limits := capacity(f.Capacities, len(f.Nodes.Value.Items))
	return slices.Concat(results, f.components(), f.rollouts(), f.remoteNodes(ranges), f.distributions(), f.standbys(), f.capturedPorts(),
		limits, earlyTakeover(f.Directors), f.aggregates(), f.gracefulRestarts(), f.controlPlane(), f.gitOps(), f.outsideRanges(), f.health())
}

func (f *Facts) kubernetes() (Status, string) {
	switch v, err := version.ParseGeneric(f.Version); {
	case err != nil:
		return Unknown, err.Error()
	case v.LessThan(version.MajorMinor(1, 33)):
		return Failed, f.Version + " is too old; upgrade to 1.33 or later"
	default:
		return OK, f.Version
	}
}

func (f *Facts) usableNodes() []corev1.Node {
	return slices.DeleteFunc(slices.Clone(f.Nodes.Value.Items), func(node corev1.Node) bool {
		return node.Status.NodeInfo.OperatingSystem == "windows" || !isNodeReady(&node)
	})
}

func isNodeReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

func (f *Facts) nodes() (Status, string) {
	switch count := len(f.usableNodes()); count {
	case 0:
		return Failed, "no Linux node is Ready"
	case 1:
		return Warning, "only one Linux node is Ready; failover needs two"
	default:
		return OK, fmt.Sprintf("%d Linux nodes are Ready", count)
	}
}

func (f *Facts) kernels() (Status, string) {
	for _, node := range f.usableNodes() {
		release := node.Status.NodeInfo.KernelVersion
		if v, err := version.ParseGeneric(release); err == nil && v.LessThan(version.MajorMinor(5, 10)) {
			return Warning, fmt.Sprintf("%s runs Linux %s; some features need 5.10, see %s", node.Name, release, manual.Cite("docs/compatibility.md"))
		}
	}
	return OK, "no node reports a kernel older than 5.10"
}

func (f *Facts) podSecurity() (Status, string) {
	const label = "pod-security.kubernetes.io/enforce"
	fix := fmt.Sprintf("kubectl label namespace %s %s=privileged --overwrite", f.Operator, label)
	switch level := f.Namespace.Value.Labels[label]; {
	case level == "privileged":
		return OK, "namespace " + f.Operator + " is privileged"
	case level != "":
		return Failed, fmt.Sprintf("namespace %s enforces the level %s; run: %s", f.Operator, level, fix)
	case f.Namespace.Value.Name == "":
		return OK, "namespace " + f.Operator + " does not exist yet; after you create it, run: " + fix
	case len(f.Components.Pods.Value.Items) > 0:
		return OK, "the cluster's default level has admitted the operator's pods"
	default:
		return Warning, "the cluster's default level applies; run: " + fix
	}
}

func (f *Facts) loadBalancers() (Status, string) {
	if found := f.otherLoadBalancers(); len(found) > 0 {
		return Warning, strings.Join(found, "; ")
	}
	return OK, "no DaemonSet runs another known load balancer"
}

// otherLoadBalancers returns a sentence with advice for each one that runs.
func (f *Facts) otherLoadBalancers() (found []string) {
	trial := "use a range outside its pools, " +
		f.byInstaller("set services.withoutClass: false", "omit the manager's flag --services-without-class") +
		", and create each trial Service with loadBalancerClass: " + v1alpha1.LoadBalancerClass
	byClass := "remove it, or " + trial
	for _, known := range []struct{ image, advice string }{
		{"metallb", "MetalLB: for a trial beside version 0.13.2 or later, " + trial + "; to replace it, see " +
			manual.Cite("docs/guides/from-metallb.md")},
		{"klipper-lb", "ServiceLB of K3s: start the servers with --disable=servicelb"},
		{"kube-vip", "kube-vip: if it handles Services, see " + manual.Cite("docs/guides/from-kube-vip.md")},
		{"purelb", "PureLB: " + byClass},
		{"openelb", "OpenELB: " + byClass},
		{"keepalived", "keepalived: see " + manual.Cite("docs/guides/from-keepalived.md")},
	} {
		if name := f.daemonSetWith(func(_ *corev1.PodSpec, c corev1.Container) bool { return strings.Contains(c.Image, known.image) }); name != "" {
			found = append(found, name+" runs "+known.advice)
		}
	}
	return found
}

func (f *Facts) hostPorts() (Status, string) {
	for _, port := range []int32{7956, 7957, 7958, 7960, 7961, 7962, 7963, 8848} {
		if name := f.daemonSetWith(func(pod *corev1.PodSpec, c corev1.Container) bool {
			return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool {
				return p.HostPort == port || pod.HostNetwork && p.ContainerPort == port
			})
		}); name != "" {
			return Failed, fmt.Sprintf("%s uses the host port %d; choose another in %s", name, port,
				f.byInstaller("the chart's values", "your manifests"))
		}
	}
	return OK, "no other DaemonSet uses the operator's default ports"
}

// daemonSetWith names the first DaemonSet of another product that has a matching container.
func (f *Facts) daemonSetWith(match func(*corev1.PodSpec, corev1.Container) bool) string {
	for i := range f.DaemonSets.Value.Items {
		set := &f.DaemonSets.Value.Items[i]
		pod := &set.Spec.Template.Spec
		if set.Spec.Template.Labels["app.kubernetes.io/name"] != "lvs-operator" &&
			slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool { return match(pod, c) }) {
			return "DaemonSet " + set.Namespace + "/" + set.Name
		}
	}
	return ""
}

func (f *Facts) kubeProxy() (Status, string) {
	var config struct {
		Mode string
		IPVS struct{ StrictARP bool }
	}
	text := f.KubeProxy.Value.Data["config.conf"]
	switch err := yaml.Unmarshal([]byte(text), &config); {
	case err != nil:
		return Unknown, "its ConfigMap is invalid: " + err.Error()
	case text == "":
		return OK, "it has no ConfigMap; if it runs in ipvs mode, enable strictARP"
	case config.Mode == "ipvs" && !config.IPVS.StrictARP:
		return Warning, "in ipvs mode, all nodes answer ARP for the addresses that it handles; set ipvs.strictARP: true in its ConfigMap"
	default:
		// The default depends on kube-proxy's version.
		return OK, cmp.Or(config.Mode, "its default") + " mode"
	}
}

func (f *Facts) addresses(ranges iprange.Ranges) (Status, string) {
	contains := func(text string) bool {
		addr, err := netip.ParseAddr(text)
		return err == nil && ranges.Contains(addr)
	}
	for _, node := range f.Nodes.Value.Items {
		for _, address := range node.Status.Addresses {
			if contains(address.Address) {
				return Failed, fmt.Sprintf("the range contains %s, an address of node %s", address.Address, node.Name)
			}
		}
	}
	for _, service := range f.Services.Value.Items {
		used := slices.Concat(service.Spec.ClusterIPs, service.Spec.ExternalIPs)
		for _, ingress := range service.Status.LoadBalancer.Ingress {
			used = append(used, ingress.IP)
		}
		if i := slices.IndexFunc(used, contains); i >= 0 {
			return Warning, fmt.Sprintf("Service %s/%s already has %s", service.Namespace, service.Name, used[i])
		}
	}
	return OK, "no node or Service has an address of the range"
}
