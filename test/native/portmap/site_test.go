//go:build rig

package portmap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	vip = "192.168.11.200"
	// Each pod answers with its name.
	servicePod, hostPortPod, clientPod = "web", "ingress", "caller"
	// viaIPVS is the answer for a connection that reaches ipvsStandIn.
	viaIPVS = "IPVS"
)

// ipvsStandIn counts and refuses the connections that reach the hook of IPVS untranslated. The native rig has no IPVS.
const ipvsStandIn = `table ip ipvs {
	counter arrived {}
	chain input { type filter hook input priority 98; ip daddr ` + vip + ` tcp dport 80 counter name arrived reject with tcp reset; }
}`

func TestMain(m *testing.M) {
	rigtest.Main(m, rigtest.Options{Native: files, KubeProxy: true})
}

// files runs outside the rig.
func files(ctx context.Context) (map[string]string, error) {
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		return nil, err
	}
	programs, err := tools.Distribution(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(programs.CNI, func(file string) bool { return filepath.Base(file) == "portmap" })
	if i < 0 {
		return nil, errors.New("the lab's CNI plugins lack portmap")
	}
	return map[string]string{"portmap": programs.CNI[i]}, nil
}

// site is a director with kube-proxy and two pods, and a worker with the pod of a Service.
type site struct {
	*rigtest.Rig

	director  *rigtest.Node
	service   *corev1.Service
	ingressIP string
}

func newSite(t *testing.T, mode v1alpha1.KubeProxyMode) *site {
	t.Helper()
	s := &site{Rig: rigtest.NewEmpty(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{vip}}}
	})}
	s.director = s.AddDirectorNode(t)
	worker := s.AddNode(t, network.Worker(1), nil)
	backend := worker.AddPod(t, servicePod, map[string]string{"app": servicePod})
	s.director.AddPod(t, clientPod, nil)
	s.ingressIP = s.director.AddPod(t, hostPortPod, nil).Status.PodIP
	rigtest.Sh(t, s.director.Name, "ip route add "+backend.Status.PodIP+" via "+worker.IP())
	rigtest.Sh(t, worker.Name, "ip route add 10.244.0.0/16 via "+s.director.IP())
	rigtest.Sh(t, s.director.Name, "nft '"+ipvsStandIn+"'")

	s.startKubeProxy(t, mode)
	s.director.Director.Start(t)
	worker.Agent.Start(t)
	worker.Manager.Flags = []string{"--internal-clients=Auto"}
	worker.Manager.Start(t)
	rigtest.Eventually(t, time.Minute, func() error {
		if got := s.director.DirectorStatus(t).KubeProxyMode; got != mode {
			return fmt.Errorf("the director reports kube-proxy's mode %q, want %q", got, mode)
		}
		return nil
	})
	s.expose(t, backend)
	return s
}

// startKubeProxy returns once kube-proxy has its chains. As on a real node, they are older than those of portmap.
func (s *site) startKubeProxy(t *testing.T, mode v1alpha1.KubeProxyMode) {
	t.Helper()
	node := s.director.Name
	rigtest.Sh(t, node, "nft delete table inet kube-proxy")
	rigtest.Start(t, node, network.BinDir+"/kube-proxy", "--kubeconfig="+network.Kubeconfig("admin"), "--hostname-override="+node,
		"--proxy-mode="+string(mode), "--conntrack-max-per-core=0")
	list := "nft list chain ip kube-proxy services"
	if mode == v1alpha1.KubeProxyIPTables {
		list = "iptables -t nat -S KUBE-SERVICES"
	}
	rigtest.Eventually(t, time.Minute, func() error {
		_, err := network.Run(t.Context(), node, "", "sh", "-c", list)
		return err
	})
}

// expose creates the Service and its EndpointSlice.
func (s *site) expose(t *testing.T, pod *corev1.Pod) {
	t.Helper()
	s.service = &corev1.Service{
		Namespace: pod.Namespace, Name: pod.Name,
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: pod.Labels, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	s.Create(t, s.service)
	s.Create(t, &discoveryv1.EndpointSlice{
		Namespace: pod.Namespace, Name: pod.Name, Labels: map[string]string{discoveryv1.LabelServiceName: pod.Name},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Port: new(int32(80))}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{pod.Status.PodIP}, NodeName: &pod.Spec.NodeName,
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		}},
	})
}

// mapHostPort gives hostPortPod a host port until the test ends, both in the API and through portmap.
func (s *site) mapHostPort(t *testing.T, port corev1.ContainerPort) {
	t.Helper()
	// A pod's ports are immutable, so a second object describes the same network namespace.
	pod := objects.Pod(metav1.NamespaceDefault, hostPortPod+"-mapped", s.director.Host, s.ingressIP)
	port.ContainerPort = 80
	pod.Spec.Containers[0].Ports = []corev1.ContainerPort{port}
	rigtest.Must(t, s.API.AddPod(t.Context(), pod))
	t.Cleanup(func() { rigtest.Must(t, s.API.Delete(context.Background(), pod, client.GracePeriodSeconds(0))) })

	// The API server has defaulted the protocol, and the fields of a port have the names that portmap expects.
	mappings, err := json.Marshal(pod.Spec.Containers[0].Ports)
	rigtest.Must(t, err)
	sandbox := network.Path(hostPortPod)
	config := fmt.Sprintf(`{"cniVersion": "1.0.0", "name": "rig", "type": "portmap", "runtimeConfig": {"portMappings": %s},
		"prevResult": {"cniVersion": "1.0.0", "interfaces": [{"name": "eth0", "sandbox": %q}], "ips": [{"address": "%s/32", "interface": 0}]}}`,
		mappings, sandbox, s.ingressIP)
	portmap := func(command string) {
		_, err := network.Run(context.Background(), s.director.Name, config, "env", "CNI_COMMAND="+command, "CNI_CONTAINERID="+hostPortPod,
			"CNI_NETNS="+sandbox, "CNI_IFNAME=eth0", "CNI_PATH="+network.BinDir, network.BinDir+"/portmap")
		rigtest.Must(t, err)
	}
	portmap("ADD")
	t.Cleanup(func() { portmap("DEL") })
}
