//go:build rig

package rig

import (
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// vpnSite has two directors with kube-proxy, and four workers with one pod each.
type vpnSite struct {
	pool

	lan *rigtest.Node
	// hidden is reachable only on its pod network, as with Flannel's WireGuard backend. The InternalIP of meshed is
	// in the VPN, as with Tailscale. Neither can send from a VIP.
	hidden, meshed *rigtest.Node
	// firewalled is behind an ordinary router. It works, but drops all probes.
	firewalled *rigtest.Node
	pods       map[*rigtest.Node]*corev1.Pod
}

func hostNumber(node *rigtest.Node) string { return node.IP()[strings.LastIndex(node.IP(), ".")+1:] }
func vpnAddress(node *rigtest.Node) string { return "100.64.0." + hostNumber(node) }
func podNetwork(node *rigtest.Node) string { return "10.244." + hostNumber(node) + ".0/24" }

func newVPNSite(t *testing.T) *vpnSite {
	s := &vpnSite{pods: map[*rigtest.Node]*corev1.Pod{}}
	s.Rig = rigtest.NewEmpty(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{
			Name: "services", Services: v1alpha1.ServicesAutomatic,
			Addresses: []v1alpha1.AddressRange{"192.168.11.200-192.168.11.249", "fd00:11::200-fd00:11::249"},
		}}
	})
	s.AddDirectorNode(t)
	s.AddDirectorNode(t)
	s.lan = s.AddNode(t, network.Worker(1), nil)
	s.hidden = s.AddNode(t, network.Worker(2).BehindRouter(), nil)
	s.meshed = s.AddNode(t, network.Worker(3).BehindRouter(), nil)
	s.firewalled = s.AddNode(t, network.Worker(4).BehindRouter(), nil)
	connectWireGuard(t, s.Directors, []*rigtest.Node{s.hidden, s.meshed})
	s.setInternalIPs(t, s.hidden, s.hidden.IP(), "fd00:12::"+hostNumber(s.hidden))
	s.setInternalIPs(t, s.meshed, vpnAddress(s.meshed))
	s.separateSites(t)
	addTable(t, s.firewalled.Name, "probes", "type filter hook prerouting priority -400\niifname != lo tcp dport 7960 drop")
	for _, node := range []*rigtest.Node{s.lan, s.hidden, s.meshed, s.firewalled} {
		s.pods[node] = node.AddDualStackPod(t, "on-"+node.Name, map[string]string{"app": "web"})
		node.Agent.Start(t)
	}
	for _, node := range s.Directors {
		ipOn(t, node.Name, "route add "+podNetwork(s.lan)+" via "+s.lan.IP())
		rigtest.Sh(t, node.Name, "nft delete table inet kube-proxy")
		rigtest.Start(t, node.Name, network.BinDir+"/kube-proxy", "--kubeconfig", network.Kubeconfig("admin"), "--hostname-override", node.Name,
			"--proxy-mode=iptables", "--cluster-cidr=10.244.0.0/16", "--conntrack-max-per-core=0")
		node.Director.Start(t)
	}
	s.lan.Manager.Start(t)
	s.AwaitCandidates(t)
	return s
}

// connectWireGuard connects each node of one site with each of the other, and routes their pod networks through the VPN.
func connectWireGuard(t *testing.T, here, there []*rigtest.Node) {
	keys := map[*rigtest.Node]*ecdh.PrivateKey{}
	for _, node := range slices.Concat(here, there) {
		key, err := ecdh.X25519().GenerateKey(rand.Reader)
		rigtest.Must(t, err)
		keys[node] = key
	}
	encode := base64.StdEncoding.EncodeToString
	for node, key := range keys {
		peers := here
		if slices.Contains(here, node) {
			peers = there
		}
		config := fmt.Sprintf("[Interface]\nPrivateKey=%s\nListenPort=51820\n", encode(key.Bytes()))
		commands := []string{"link add wg0 up type wireguard", "address add " + vpnAddress(node) + "/24 dev wg0"}
		for _, peer := range peers {
			config += fmt.Sprintf("[Peer]\nPublicKey=%s\nEndpoint=%s:51820\nAllowedIPs=%s,%s\n",
				encode(keys[peer].PublicKey().Bytes()), peer.IP(), vpnAddress(peer), podNetwork(peer))
			commands = append(commands, "route add "+podNetwork(peer)+" dev wg0")
		}
		ipOn(t, node.Name, commands...)
		file := filepath.Join(network.StateDir(node.Name), "wg0.conf")
		rigtest.Must(t, os.WriteFile(file, []byte(config), 0o600))
		rigtest.Sh(t, node.Name, strings.Join(rigtest.Debian("wg", "setconf", "wg0", file), " "))
	}
}

func (s *vpnSite) setInternalIPs(t *testing.T, node *rigtest.Node, addresses ...string) {
	object := &corev1.Node{}
	rigtest.Must(t, s.API.Get(t.Context(), client.ObjectKey{Name: node.Name}, object))
	object.Status.Addresses = slices.DeleteFunc(object.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP })
	for _, address := range addresses {
		object.Status.Addresses = append(object.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: address})
	}
	rigtest.Must(t, s.API.Status().Update(t.Context(), object))
}

// separateSites lets the router forward nothing but WireGuard to and from the VPN's nodes.
func (s *vpnSite) separateSites(t *testing.T) {
	rules := "type filter hook forward priority 0; udp dport 51820 accept;"
	for _, node := range []*rigtest.Node{s.hidden, s.meshed} {
		rules += fmt.Sprintf(" ether saddr %s drop; ip daddr %s drop; ip6 daddr fd00:12::%s drop;", node.MAC, node.IP(), hostNumber(node))
	}
	rigtest.Sh(t, network.Router, "nft 'table inet sites { chain transit { "+rules+" }; }'")
}

func (*vpnSite) joinSites(t *testing.T) { rigtest.Sh(t, network.Router, "nft delete table inet sites") }

// vpnService has the TCP and UDP port 80.
type vpnService struct {
	name        string
	ipv6        bool
	annotations map[string]string
	nodes       []*rigtest.Node
	// address has the VIP and the port, once the Service is exposed.
	address string
}

func (s *vpnSite) createService(t *testing.T, v *vpnService, class *string) *corev1.Service {
	family, index := corev1.IPv4Protocol, 0
	if v.ipv6 {
		family, index = corev1.IPv6Protocol, 1
	}
	service := &corev1.Service{
		Namespace: "default", Name: v.name, Annotations: v.annotations,
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: class, IPFamilies: []corev1.IPFamily{family}},
	}
	slice := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: v.name, Labels: map[string]string{discoveryv1.LabelServiceName: v.name},
		AddressType: discoveryv1.AddressType(family),
	}
	service.Spec.Selector = map[string]string{"app": "web"}
	for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
		name := strings.ToLower(string(protocol))
		service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: name, Protocol: protocol, Port: 80, TargetPort: intstr.FromInt32(80)})
		slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Name: &name, Protocol: &protocol, Port: new(int32(80))})
	}
	for _, node := range v.nodes {
		pod := s.pods[node]
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{pod.Status.PodIPs[index].IP}, NodeName: &node.Name, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		})
	}
	s.Create(t, service)
	s.Create(t, slice)
	return service
}

// expose creates Services, and waits until all their pods get connections.
func (s *vpnSite) expose(t *testing.T, services ...*vpnService) {
	for _, v := range services {
		s.createService(t, v, nil)
	}
	for _, v := range services {
		rigtest.Eventually(t, 3*time.Minute, func() error {
			vs, err := s.virtualServerOf(t, v)
			if err != nil {
				return err
			}
			if counts := vs.Status.RealServerCounts; counts == nil || int(counts.Ready) != len(v.nodes) {
				return fmt.Errorf("%s lacks some pods: %+v", v.name, vs.Status)
			}
			v.address = rigtest.HTTP(string(vs.Spec.Addresses[0]))
			return nil
		})
	}
}

// twinOf returns a copy of an IPv4 Service that only the first director's kube-proxy serves, as with MetalLB.
func (s *vpnSite) twinOf(t *testing.T, v *vpnService, vip string) *vpnService {
	twin := &vpnService{name: v.name + "-twin", nodes: v.nodes, address: rigtest.HTTP(vip)}
	service := s.createService(t, twin, new("example.com/twin"))
	service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: vip}}
	rigtest.Must(t, s.API.Status().Update(t.Context(), service))
	ipOn(t, network.Client, "neigh replace "+vip+" dev eth0 nud permanent lladdr "+s.Directors[0].MAC)
	awaitOutput(t, time.Minute, s.Directors[0].Name, "iptables -t nat -S", vip, true)
	return twin
}

func (s *vpnSite) virtualServerOf(t *testing.T, v *vpnService) (*v1alpha1.VirtualServer, error) {
	var list v1alpha1.VirtualServerList
	rigtest.Must(t, s.API.List(t.Context(), &list, client.MatchingLabels{v1alpha1.LabelService: v.name}))
	if len(list.Items) != 1 {
		return nil, fmt.Errorf("%s has %d VirtualServers, want one", v.name, len(list.Items))
	}
	return &list.Items[0], nil
}
