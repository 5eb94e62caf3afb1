//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// smokeApp is the name of the README's Deployment and Service.
const smokeApp = "hello"

// smoke is a cluster of two nodes, each with a director and one routed pod of the Service.
type smoke struct {
	*suite
	vip string
	// hashedVIP belongs to a second Service of the same pods, which declares the scheduler mh.
	hashedVIP string
	// lost is the node whose power is cut.
	lost string
	// helmFlags are added to the README's command.
	helmFlags []string
	// beforeInstall is optional. It runs after initialState is recorded.
	beforeInstall func(*testing.T)
}

// TestSmoke follows the README on real kubelets. CI runs it on hosts of any speed, so it asserts
// recovery, but not how long that takes.
func TestSmoke(t *testing.T) {
	s := &smoke{suite: newLab(t, smokeNodes())}
	s.step(t, "install", s.install)
	s.step(t, "expose", s.expose)
	s.step(t, "the active director loses power", s.cutPower)
	s.step(t, "its node becomes NotReady", s.awaitNotReady)
	s.step(t, "its node returns", s.restorePower)
	s.step(t, "a Service declares its scheduler", s.declareScheduler)
	s.step(t, "a change of the values file", s.changeValues)
	s.step(t, "uninstall", s.uninstall)
}

func smokeNodes() cluster.Config {
	nodes := cluster.Defaults(*labName)
	nodes.Workers = 0
	nodes.NodeGracePeriod = onNodes(50 * time.Second) // The default of Kubernetes.
	return nodes
}

// step ends the test if it fails.
func (s *smoke) step(t *testing.T, name string, run func(*testing.T)) {
	t.Helper()
	if !t.Run(name, run) {
		s.dumpState(t)
		s.dumpNodes(t)
		t.FailNow()
	}
}

func (s *smoke) uninstall(t *testing.T) {
	noError(t, s.deployment.Uninstall(t.Context()))
	s.wantUninstalled(t)
}

func (s *smoke) install(t *testing.T) {
	for _, node := range s.lab.Config().Nodes() {
		s.setDirectorLabel(t, node.Name, nil) // The manager must choose the directors.
	}
	var err error
	s.deployment, err = deploy.NewOf(t.Context(), *product, s.lab, os.Stdout)
	noError(t, err)
	s.initialState = s.nodeStates(t)
	if s.beforeInstall != nil {
		s.beforeInstall(t)
	}
	noError(t, s.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl apply")...))
	install := readme.CommandIn(t, s.deployment.Root, "helm install")
	noError(t, s.deployment.Helm(t.Context(), slices.Concat(install, []string{"--set", s.deployment.ImageValues()}, s.helmFlags)...))
	s.awaitPair(t)
}

func (s *smoke) expose(t *testing.T) {
	app := deploy.Farm(smokeApp, "", 2)
	pod := &app.Spec.Template.Spec
	pod.NodeSelector = nil
	pod.ReadinessGates = nil
	pod.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{
		MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.DoNotSchedule, LabelSelector: app.Spec.Selector,
	}}
	s.mustCreate(t, app)
	noError(t, s.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl expose")...))
	noError(t, s.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl wait")...))
	s.vip = s.awaitAddress(t, &corev1.Service{Namespace: "default", Name: smokeApp})
	s.awaitServedBy(t, director1, director2)
	if got := s.observedClient(t, s.vip); got != "192.168.11.10" {
		t.Errorf("a pod sees the client %s, want its own address", got)
	}
}

// cutPower expects exactly the connections to the other node's pod to survive.
func (s *smoke) cutPower(t *testing.T) {
	noError(t, deploy.AwaitConnectionSync(t.Context(), s.api))
	options := load.Options{Address: httpAddress(s.vip), Dial: s.lab.DialFrom(cluster.Client, sourcePorts())}
	open, err := load.Hold(t.Context(), options, openConnections)
	noError(t, err)
	defer func() { _ = open.Close() }()
	s.lost = s.awaitStableHolder(t) // This also takes longer than the sync of the connections.
	survivors := s.podsOn(t, peerOf(s.lost))
	want := slices.Clone(open.Servers)
	for i, pod := range want {
		if !slices.Contains(survivors, pod) {
			want[i] = ""
		}
	}
	noError(t, s.lab.Kill(t.Context(), s.lost))
	s.awaitHolder(t, peerOf(s.lost))
	s.awaitServedBy(t, peerOf(s.lost))
	if ended := open.Probe(slowResponse); !slices.Equal(open.Servers, want) || len(ended) == openConnections {
		t.Errorf("the open connections lead to %q, want %q: %v", open.Servers, want, ended)
	}
}

func (s *smoke) awaitNotReady(t *testing.T) {
	noError(t, s.deployment.Kubectl(t.Context(), "wait", "node/"+s.lost, "--for=condition=Ready=Unknown", "--timeout=10m"))
	noError(t, s.deployment.Kubectl(t.Context(), "wait", "pod/"+s.podsOn(t, s.lost)[0], "--for=condition=Ready=False", "--timeout=5m"))
	pause(t, 5*time.Second) // The director must have seen both changes.
	s.awaitServedBy(t, peerOf(s.lost))
	noError(t, s.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl wait")...))
}

func (s *smoke) restorePower(t *testing.T) {
	noError(t, s.lab.Start(t.Context(), s.lost))
	s.awaitNode(t, s.lost)
	s.awaitPair(t)
	s.awaitServedBy(t, director1, director2)
}

func (s *smoke) declareScheduler(t *testing.T) {
	service := &corev1.Service{
		Namespace: "default", Name: "hashed", Annotations: map[string]string{"lvs-operator.io/balancing": "scheduler: mh"},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": smokeApp}, Ports: []corev1.ServicePort{{Port: 80}},
		},
	}
	noError(t, s.api.Create(t.Context(), service))
	s.hashedVIP = s.awaitAddress(t, service)
	s.awaitHashed(t)
}

// awaitHashed waits until the VirtualServer and both kernels have the declared scheduler, and the Service answers.
func (s *smoke) awaitHashed(t *testing.T) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		var servers v1alpha1.VirtualServerList
		noError(t, s.api.List(t.Context(), &servers, client.MatchingLabels{v1alpha1.LabelService: "hashed"}))
		if len(servers.Items) != 1 || servers.Items[0].Spec.Scheduler != v1alpha1.SchedulerMaglevHashing {
			return fmt.Sprintf("want one VirtualServer with the scheduler mh, got %+v", servers.Items)
		}
		return ""
	})
	s.awaitIPVS(t, " mh", "-Ln")
	s.awaitVIP(t, s.hashedVIP)
}

// changeValues only edits the values file and repeats the command. It also runs the Job that upgrades the CRDs.
func (s *smoke) changeValues(t *testing.T) {
	command := readme.CommandIn(t, s.deployment.Root, "helm install")
	command[0] = "upgrade"
	readme.MergeValues(t, readme.ValuesFile(t, command), "crds: {enabled: true}", "pool: {ipvs: {tcpTimeout: 4h}}")
	noError(t, s.deployment.Helm(t.Context(), slices.Concat(command, []string{"--set", s.deployment.ImageValues()}, s.helmFlags)...))
	s.awaitIPVS(t, " 14400 ", "-L", "--timeout")
	s.awaitHashed(t)
	s.awaitServedBy(t, director1, director2)
}

// awaitIPVS waits until the output of ipvsadm contains a text on both directors.
func (s *smoke) awaitIPVS(t *testing.T, want string, arguments ...string) {
	t.Helper()
	for _, node := range []string{director1, director2} {
		await(t, 2*time.Minute, func() string {
			if got := s.run(t, node, append([]string{"ipvsadm"}, arguments...)...); !strings.Contains(got, want) {
				return fmt.Sprintf("IPVS on %s lacks %q:\n%s", node, want, got)
			}
			return ""
		})
	}
}

// podsOn returns the sorted names of the application's pods on some nodes.
func (s *smoke) podsOn(t *testing.T, nodes ...string) (names []string) {
	t.Helper()
	var pods corev1.PodList
	noError(t, s.api.List(t.Context(), &pods, client.MatchingLabels{"app": smokeApp}))
	for _, pod := range pods.Items {
		if slices.Contains(nodes, pod.Spec.NodeName) {
			names = append(names, pod.Name)
		}
	}
	slices.Sort(names)
	return names
}

// awaitServedBy waits until the pods of these nodes answer a whole series of requests, from both sides of the router.
func (s *smoke) awaitServedBy(t *testing.T, nodes ...string) {
	t.Helper()
	for _, host := range []string{cluster.Client, cluster.Far} {
		requester := &load.SerialClient{Address: httpAddress(s.vip), Network: "tcp", Dial: s.lab.Dial(host), Timeout: 3 * time.Second}
		await(t, 5*time.Minute, func() string {
			sum := requester.Send(t.Context(), 20)
			want := s.podsOn(t, nodes...)
			if sum.Failed > 0 || len(want) != len(nodes) || !slices.Equal(slices.Sorted(maps.Keys(sum.PerServer)), want) {
				return fmt.Sprintf("%s got answers from %v and the errors %q, want answers from %q", host, sum.PerServer, sum.Errors, want)
			}
			return ""
		})
	}
}
