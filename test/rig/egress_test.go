//go:build rig

package rig

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func TestEgress(t *testing.T) {
	s := newEgressSite(t, 2)
	s.worker.AddDualStackPod(t, "other", nil)
	t.Run("sources", s.translatesOnlySelected)
	t.Run("datagrams and errors", s.returnsAllReplies)
	t.Run("strays", s.dropsStrays)
	t.Run("a new pod", s.gatesNewPod)
	t.Run("a reused address", s.forgetsDeletedPod)
	t.Run("why", s.testsThePath)
	t.Run("a lost status", func(t *testing.T) {
		s.survives(t, func() {
			lose := client.RawPatch("application/merge-patch+json", []byte(`{"status":null}`))
			rigtest.Must(t, s.API.Status().Patch(t.Context(), s.VirtualServer(t, "mail"), lose))
			s.awaitEgress(t, v1alpha1.ReasonReady)
		})
	})
	t.Run("restarts", s.survivesRestarts)
	t.Run("power cut", s.survivesPowerCut)
}

func (s egressSite) translatesOnlySelected(t *testing.T) {
	s.wantVIPs(t)
	s.Serve(t, rigtest.Web("other", mhVIP), rigtest.Web("other-ipv6", mhVIP6))
	rigtest.Respond(t, s.Directors[0].Name, ":81")
	rigtest.Respond(t, network.Far, ":9")
	wantSource(t, s.pods[s.worker].Name, s.Directors[0].IP()+":81", s.worker.IP())
	for i, f := range natFamilies {
		wantSource(t, "other", rigtest.HTTP(farIPs[i]), f.lan+"31")
		for node, pod := range s.pods {
			wantSource(t, pod.Name, f.at("135", "80"), s.vips[i])
			wantSource(t, pod.Name, f.at("138", "80"), f.lan+hostPart(node))
			rigtest.Eventually(t, 30*time.Second, func() error {
				if got := rigtest.Get(t, pod.Name, "http://"+f.at("218", "80")+"/client"); got != f.lan+hostPart(node) {
					return fmt.Errorf("%s reaches another VIP from %s", pod.Name, got)
				}
				return nil
			})
		}
		if replier(t, network.Dial(s.pods[s.worker].Name), "tcp", net.JoinHostPort(farIPs[i], "9")) != "" {
			t.Error("a pod has passed its network policy")
		}
	}
}

func (s egressSite) returnsAllReplies(t *testing.T) {
	for i, far := range farIPs {
		server, tunnel := udpSocket(t, network.Far, net.JoinHostPort(far, "7")), udpSocket(t, network.Far, net.JoinHostPort(far, "4789"))
		for node, pod := range s.pods {
			socket, ports := udpSocket(t, pod.Name, ":0"), s.portsOf(t, node)
			seen, err := roundTrip(socket, server, 8000)
			inRange := ports.First <= int32(seen.Port()) && int32(seen.Port()) <= ports.Last
			if err != nil || seen.Addr().String() != s.vips[i] || !inRange {
				t.Errorf("fragments of %s come from %s (%v), want %s and a port in %v", pod.Name, seen, err, s.vips[i], ports)
			}
			if _, err := roundTrip(socket, tunnel, 1); err != nil {
				t.Errorf("an untracked reply for %s: %v", pod.Name, err)
			}
			for _, protocol := range []string{"tcp", "udp"} {
				closed := load.SerialClient{Address: net.JoinHostPort(far, "8"), Network: protocol, Dial: network.Dial(pod.Name)}
				closed.Timeout = rigtest.SlowResponse
				if errs := closed.Send(t.Context(), 1).Errors; !strings.Contains(fmt.Sprint(errs), "refused") {
					t.Errorf("%s gets %v from a closed %s port of %s, want a refusal", pod.Name, errs, protocol, far)
				}
			}
		}
		s.discoversPathMTU(t, far)
	}
}

func (s egressSite) discoversPathMTU(t *testing.T, far string) {
	link := regexp.MustCompile(`dev \S+`).FindString(rigtest.Sh(t, network.Router, "ip route get "+far))
	ipOn(t, network.Router, "route add "+far+" "+link+" mtu lock 1300")
	defer ipOn(t, network.Router, "route delete "+far)
	for _, pod := range s.pods {
		rigtest.Get(t, pod.Name, "http://"+rigtest.HTTP(far)+"/?"+strings.Repeat("x", 3000))
	}
}

// dropsStrays sends a datagram without a connection to each node's ports, on which a program of the node listens.
func (s egressSite) dropsStrays(t *testing.T) {
	active, _ := s.roles(t)
	sender := udpSocket(t, network.Far, ":999")
	addTable(t, active.Name, "count", `type filter hook prerouting priority -500; iifname "eth0" udp sport 999 counter`)
	for node := range s.pods {
		port := int(s.portsOf(t, node).First)
		program := udpSocket(t, node.Name, fmt.Sprint(":", port))
		for _, vip := range s.vips {
			if _, err := transmit(sender, &net.UDPAddr{IP: net.ParseIP(vip), Port: port}, program, 1); err == nil {
				t.Errorf("a datagram for %s has reached a program of %s", vip, node)
			}
		}
	}
	if count := rigtest.Sh(t, active.Name, "nft list table inet count"); !strings.Contains(count, "packets 6 ") {
		t.Errorf("each of 6 datagrams must pass the director once:\n%s", count)
	}
}

// gatesNewPod connects from a pod whose address is published a moment later.
func (s egressSite) gatesNewPod(t *testing.T) {
	running := s.worker.AddDualStackPod(t, "new", nil)
	rigtest.Must(t, s.API.Delete(t.Context(), running, client.GracePeriodSeconds(0)))
	pod := objects.Pod("default", "new", s.worker.Host, "")
	pod.Labels = mailLabels
	s.Create(t, pod)
	rigtest.Eventually(t, time.Minute, func() error {
		_, err := network.Run(t.Context(), s.worker.Name, "", "nft", "get element inet lvs-operator-pods egress-gate4 { ipv4 }")
		return err
	})
	var first sync.WaitGroup
	for i, far := range farIPs {
		first.Go(func() { wantSource(t, pod.Name, rigtest.HTTP(far), s.vips[i]) })
		if replier(t, network.Dial("other"), "udp", rigtest.HTTP(far)) == "" {
			t.Error("the gate has dropped a datagram of another pod")
		}
	}
	time.Sleep(500 * time.Millisecond)
	pod.Status.PodIP, pod.Status.PodIPs = running.Status.PodIP, running.Status.PodIPs
	rigtest.Must(t, s.API.Status().Update(t.Context(), pod))
	first.Wait()
}

// forgetsDeletedPod passes the addresses and the flows of a selected pod to one that is not selected.
func (s egressSite) forgetsDeletedPod(t *testing.T) {
	pod := s.worker.AddDualStackPod(t, "reused", mailLabels)
	socket := udpSocket(t, pod.Name, ":0")
	var servers []net.PacketConn
	for i, far := range farIPs {
		servers = append(servers, udpSocket(t, network.Far, net.JoinHostPort(far, "7")))
		awaitUDPSource(t, socket, servers[i], net.JoinHostPort(s.vips[i], ""))
	}
	rigtest.Must(t, s.API.Delete(t.Context(), pod, client.GracePeriodSeconds(0)))
	stranger := objects.Pod("default", "stranger", s.worker.Host, pod.Status.PodIP)
	stranger.Status.PodIPs = pod.Status.PodIPs
	rigtest.Must(t, s.API.AddPod(t.Context(), stranger))
	for i, f := range natFamilies {
		awaitUDPSource(t, socket, servers[i], f.at("31", ""))
		wantSource(t, pod.Name, rigtest.HTTP(farIPs[i]), f.lan+"31")
	}
}

func (s egressSite) testsThePath(t *testing.T) {
	for _, pod := range s.pods {
		rigtest.Must(t, s.API.SetPodReady(t.Context(), pod, corev1.ConditionTrue))
	}
	awaitLVS(t, "why vs/mail", 0, "probes of 3 of 3 nodes", "Egress from "+webVIP+" works", "Egress from "+webVIP6+" works")
	t.Run("a firewall drops replies", func(t *testing.T) {
		active, _ := s.roles(t)
		addTable(t, active.Name, "firewall", "type filter hook output priority 0; ip daddr "+webVIP+" th dport != 80 drop")
		wantLVS(t, "why vs/mail", 1, "does not work: "+v1alpha1.ReasonRepliesNotReturned)
		s.awaitEgress(t, v1alpha1.ReasonRepliesNotReturned)
	})
	s.awaitEgress(t, v1alpha1.ReasonReady)
}

func (s egressSite) survivesRestarts(t *testing.T) {
	rigtest.Long(t)
	s.survives(t, func() {
		for node := range s.pods {
			node.Agent.Replace(t)
			node.Agent.AwaitReady(t)
		}
		for _, node := range s.Directors {
			node.Director.Replace(t)
			node.Director.AwaitReady(t)
			s.AwaitCandidates(t)
		}
	})
	active, _ := s.roles(t)
	startAPI := s.StopAPI(t)
	awaitOutput(t, time.Minute, active.Name, "cat "+network.StateDir(active.Name)+"/director/pools/*.json", `"egress":[{"vip":"`+webVIP, true)
	for _, node := range s.Directors {
		node.Director.Kill(t)
	}
	rigtest.Sh(t, active.Name, "nft delete table ip lvs-operator")
	for _, node := range s.Directors {
		node.Director.Start(t)
	}
	s.wantVIPs(t) // Only the checkpoint has the ranges.
	startAPI()
	s.AwaitCandidates(t)
	s.AwaitHolder(t, s.awaitSingleAnnouncer(t))
}

func TestEgressWithBGP(t *testing.T) {
	rigtest.Long(t)
	site := newBGPSite(t, 2, objects.AllowEgress, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.BGP.Ranges = []v1alpha1.BGPRange{{Addresses: spec.Allow[0].Addresses, Withdraw: v1alpha1.WithdrawNever}}
	})
	rigtest.StartBIRD(t, network.Router, rigtest.GuideExample(t, "bird"))
	worker := site.AddNode(t, network.Worker(1), nil)
	ipOn(t, worker.Name, "route add "+spreadVIP+" via 192.168.11.1", "route add "+spreadVIP6+" via fd00:11::1")
	s := site.addEgress(t, worker, spreadVIP, spreadVIP6)
	s.survives(t, func() {
		s.patchSpec(t, `{"scheduler":"mh"}`)
		site.awaitSpread(t, spreadVIP)
		site.awaitSpread(t, spreadVIP6)
	})
	s.survivesPowerCut(t)
}

// The nodes' default route leads to the management network, which has no route to the server.
func TestEgressWithTwoNetworks(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, objects.AllowEgress)}
	p.SeparateManagement = true
	worker := p.AddNode(t, network.Worker(1), nil)
	for _, node := range []*rigtest.Node{p.AddDirector(t), worker} {
		ipOn(t, node.Name, "route add 192.168.11.0/24 dev eth0 table 100", "route add default via 192.168.11.1 table 100",
			"rule add pref 100 from "+node.IP()+" table 100", "route delete 192.168.12.0/24")
	}
	p.addEgress(t, worker, webVIP, webVIP6).wantVIPs(t)
}

func TestEgressRanges(t *testing.T) {
	rigtest.Long(t)
	s := newEgressSite(t, 1)
	director, pod := s.Directors[0], s.pods[s.worker]
	s.patchSpec(t, `{"egress":{"portsPerNode":61440},"ports":[{"port":1060,"protocol":"UDP","targetPort":5060}]}`)
	if message := s.awaitEgress(t, v1alpha1.ReasonNoPortRange); !strings.Contains(message, pod.Name) {
		t.Fatalf("the message %q does not name %s", message, pod.Name)
	}
	if replier(t, network.Dial(pod.Name), "tcp", rigtest.HTTP(farIPs[0])) != "" {
		t.Error("a pod without a range has connected")
	}
	rigtest.Must(t, s.API.Delete(t.Context(), s.pods[director], client.GracePeriodSeconds(0)))
	delete(s.pods, director)
	s.awaitEgress(t, v1alpha1.ReasonReady)
	s.wantVIPs(t)

	// The only pod's flow moves to the served port once the pod is ready.
	socket := udpSocket(t, pod.Name, ":5060")
	for i, far := range farIPs {
		server := udpSocket(t, network.Far, net.JoinHostPort(far, "5060"))
		awaitUDPSource(t, socket, server, net.JoinHostPort(s.vips[i], ""))
		rigtest.Must(t, s.API.SetPodReady(t.Context(), pod, corev1.ConditionTrue))
		awaitUDPSource(t, socket, server, net.JoinHostPort(s.vips[i], "1060"))
	}

	s.patchSpec(t, `{"egress":null}`)
	rigtest.Eventually(t, time.Minute, func() error {
		rules := rigtest.Sh(t, s.worker.Name, "nft list ruleset") + rigtest.Sh(t, director.Name, "nft list chains")
		if status := s.VirtualServer(t, "mail").Status; status.Egress != nil || strings.Contains(rules, "egress") {
			return fmt.Errorf("egress has left %+v and these rules:\n%s", status.Egress, rules)
		}
		return nil
	})
	wantSource(t, pod.Name, rigtest.HTTP(farIPs[0]), s.worker.IP())
}
