package preflight

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// Advice is the status of a result that shows no fault, such as an item of docs/guides/production.md. It never affects the exit status.
const Advice Status = "advice"

const (
	// recommendedTCPTimeout exceeds the 2 hours after which Linux sends the first keepalive.
	recommendedTCPTimeout = 3 * time.Hour
	defaultProbeInterval  = 100 * time.Millisecond
	// hypervisorLabel is written by Node Feature Discovery.
	hypervisorLabel = "feature.node.kubernetes.io/cpu-cpuid.HYPERVISOR"
	// maxNames limits the objects that one line names.
	maxNames = 3
)

// checklistItem is one row of the checklist. lacking names what the advice applies to.
type checklistItem struct {
	setting, advice string
	lacking         []string
}

// Advise returns the items of the production checklist that an installation lacks, each named after its setting.
func Advise(f *Facts, in *Installation) (results []Result) {
	for _, item := range slices.Concat(componentItems(f, in), f.poolItemsByOwner()) {
		if len(item.lacking) > 0 {
			results = append(results, Result{Name: item.setting, Status: Advice, Message: summarize(item.lacking) + ": " + item.advice})
		}
	}
	if len(in.Gaps) > 0 {
		results = append(results, Result{Name: "checklist", Status: Advice, Message: "it is incomplete: " + strings.Join(in.Gaps, "; ")})
	}
	return results
}

func summarize(names []string) string { return abbreviate.List(names, maxNames) }

func when(condition bool, subject string) []string {
	if !condition {
		return nil
	}
	return []string{subject}
}

func componentItems(f *Facts, in *Installation) []checklistItem {
	lacksClass := func(s corev1.Service) bool {
		return s.Spec.Type == corev1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil
	}
	isPending := func(s corev1.Service) bool { return lacksClass(s) && len(s.Status.LoadBalancer.Ingress) == 0 }
	isServed := func(s corev1.Service) bool { return lacksClass(s) && !isPending(s) }
	// The manager would also take over another load balancer's Services. One that serves only the control plane has none.
	wouldTakeOver := len(f.otherLoadBalancers()) > 0 && slices.ContainsFunc(f.Services.Value.Items, isServed)
	needsAddress := slices.ContainsFunc(f.Services.Value.Items, isPending) && !wouldTakeOver
	namespace := "namespace " + f.Operator
	return []checklistItem{
		{
			"monitoring.podMonitor", "has no PodMonitor; " + f.byInstaller(
				"set it to true, or set monitoring.maxSeries if Prometheus finds the pods in another way",
				"create one, unless Prometheus finds the pods in another way; the series of workloads need the flag --metrics-max-series; "+
					"see "+manual.Cite("docs/guides/monitoring.md")),
			when(in.LacksPodMonitor, namespace),
		},
		{
			"monitoring.prometheusRule", "has no PrometheusRule; " + f.byInstaller("set it to true or ", "") +
				"load alerts.yaml, or nothing reports that all directors are down",
			when(in.LacksPrometheusRule, namespace),
		},
		{
			"services.withoutClass", "Services without a loadBalancerClass stay pending; " +
				f.byInstaller("set it to true", "give it the flag --services-without-class"),
			when(needsAddress && in.managerLacks("--services-without-class"), "the manager"),
		},
		{
			"services.internalClients", "pods and nodes could use kube-proxy; " +
				f.byInstaller("set it to Auto", "give it the flag --internal-clients=Auto") + "; NetworkPolicies that select clients by label need ClusterProxy",
			when(underusesKubeProxy(f, in), "the manager"),
		},
	}
}

// underusesKubeProxy reports whether another value of services.internalClients would help clients inside the cluster.
func underusesKubeProxy(f *Facts, in *Installation) bool {
	if cilium.ReplacesProxy(f.Cilium.Value) || !in.managerLacks("--internal-clients=ClusterProxy") {
		return false
	}
	if !in.managerLacks("--internal-clients=Directors") {
		return true
	}
	keepsDirectors := slices.ContainsFunc(in.VirtualServers.Items, func(vs v1alpha1.VirtualServer) bool {
		delegated := vs.Spec.ForwardingMethod == v1alpha1.ForwardingMethodClusterProxy
		return vs.Labels[v1alpha1.LabelService] != "" && !delegated && vs.Spec.InternalClients != v1alpha1.InternalClientsClusterProxy
	})
	return keepsDirectors && slices.ContainsFunc(in.NetworkPolicies.Items, selectsPeersByLabel)
}

// managerLacks reports whether the manager has pods, and none of them has the argument.
func (in *Installation) managerLacks(argument string) (runs bool) {
	for _, pod := range in.Pods.Items {
		if pod.Labels["app.kubernetes.io/component"] != cluster.Manager {
			continue
		}
		if (cluster.Setting{Flag: argument}).IsIn(&pod.Spec) {
			return false
		}
		runs = true
	}
	return runs
}

func selectsPeersByLabel(policy networkingv1.NetworkPolicy) bool {
	var peers []networkingv1.NetworkPolicyPeer
	for _, rule := range policy.Spec.Ingress {
		peers = append(peers, rule.From...)
	}
	for _, rule := range policy.Spec.Egress {
		peers = append(peers, rule.To...)
	}
	return slices.ContainsFunc(peers, func(peer networkingv1.NetworkPolicyPeer) bool { return peer.IPBlock == nil })
}

// poolItemsByOwner names the field for the pools that no chart value changes. An item keeps the name that the checklist uses.
func (f *Facts) poolItemsByOwner() []checklistItem {
	var ofChart, others []v1alpha1.DirectorPool
	for i := range f.Pools.Items {
		if pool := &f.Pools.Items[i]; remedy.IsFromChart(pool) {
			ofChart = append(ofChart, *pool)
		} else {
			others = append(others, *pool)
		}
	}
	items := poolItems(f, others)
	for i := range items {
		items[i].advice = "in spec." + strings.TrimPrefix(items[i].setting, "pool.") + ": " + items[i].advice
	}
	return append(poolItems(f, ofChart), items...)
}

func poolItems(f *Facts, all []v1alpha1.DirectorPool) []checklistItem {
	pools := func(lacks func(*v1alpha1.DirectorPool) bool) (names []string) {
		for i := range all {
			names = append(names, when(lacks(&all[i]), "DirectorPool "+all[i].Name)...)
		}
		return names
	}
	isVirtual := slices.ContainsFunc(f.Nodes.Value.Items, func(node corev1.Node) bool { return node.Labels[hypervisorLabel] == "true" })
	return []checklistItem{
		{
			"pool.ipvs.tcpTimeout", "set it to 3h, or idle connections can end before their first TCP keepalive",
			pools(func(p *v1alpha1.DirectorPool) bool {
				return p.Spec.IPVS.TCPTimeout.Duration < recommendedTCPTimeout
			}),
		},
		{
			"pool.gossip.probeInterval", "a pause of 0.15 s causes a failover; raise it if your virtual machines pause",
			pools(func(p *v1alpha1.DirectorPool) bool {
				return isVirtual && p.Spec.Gossip.HeartbeatInterval.Duration == 0 && p.Spec.Gossip.ProbeInterval.Duration <= defaultProbeInterval
			}),
		},
		{
			"pool.gossip.heartbeatInterval", "a pause of 1.5 intervals causes a failover; unset it if your virtual machines pause",
			pools(func(p *v1alpha1.DirectorPool) bool {
				interval := p.Spec.Gossip.HeartbeatInterval.Duration
				return isVirtual && interval > 0 && interval <= defaultProbeInterval
			}),
		},
		{
			"pool.bgp.peers[].bfd", "set it to {} and enable BFD on the router, or a dead director attracts traffic for the hold time",
			pools(func(p *v1alpha1.DirectorPool) bool {
				couldUseBFD := func(peer v1alpha1.BGPPeer) bool { return peer.BFD == nil && peer.GracefulRestart == nil }
				return p.Spec.BGP != nil && slices.ContainsFunc(p.Spec.BGP.Peers, couldUseBFD)
			}),
		},
		{
			"pool.bgp.withdraw", "set it to WhenUnavailable, or VIPs without servers keep their routes",
			pools(func(p *v1alpha1.DirectorPool) bool { return p.Spec.BGP != nil && p.Spec.BGP.Withdraw == "" }),
		},
	}
}
