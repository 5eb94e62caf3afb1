//go:build rig

package rig

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const floatingVIP = "192.168.11.209"

// startFrontend runs an HAProxy that answers on two ports with its host's name.
func startFrontend(t *testing.T, host string) *network.Process {
	t.Helper()
	return startHAProxy(t, host, "frontend web\nmode http\nbind :80,:8404\nhttp-request return content-type text/plain string "+host)
}

// awaitFloating waits until the status names a server, and checks that all ports lead to it.
func (p pool) awaitFloating(t *testing.T, host, address string) {
	t.Helper()
	rigtest.Eventually(t, 2*time.Minute, func() error {
		if status := p.VirtualServer(t, "floating").Status; len(status.Addresses) == 0 || status.Addresses[0].ActiveServer != address {
			return fmt.Errorf("the active server is not %s: %+v", address, status)
		}
		if replier(t, network.Dial(network.Client), "tcp", floatingVIP+":80") == "" {
			return errors.New("the VIP does not answer")
		}
		return nil
	})
	wantAnswers(t, floatingVIP+":80", map[string]int{host: 3})
	wantAnswers(t, floatingVIP+":8404", map[string]int{host: 3})
	if got := replier(t, network.Dial(network.Client), "udp", floatingVIP+":5353"); got != host {
		t.Errorf("UDP reaches %q, want %s", got, host)
	}
}

func TestFloatingAddress(t *testing.T) {
	p := pool{rigtest.NewEmpty(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	preferred := startFrontend(t, network.RS1)
	startFrontend(t, network.RS2)
	for _, host := range []string{network.RS1, network.RS2} {
		rigtest.AddVIP(t, host, floatingVIP)
		rigtest.Respond(t, host, ":5353")
	}
	vs := &v1alpha1.VirtualServer{Namespace: metav1.NamespaceDefault}
	rigtest.Decode(t, rigtest.FloatingSample, vs)
	p.Create(t, vs)
	p.awaitFloating(t, network.RS1, rigtest.RS1IP)
	p.AwaitCondition(t, vs.Name, v1alpha1.ConditionReady, v1alpha1.ReasonReady)

	rigtest.Terminate(t, preferred, syscall.SIGKILL)
	p.awaitFloating(t, network.RS2, rigtest.RS2IP)
	open := p.Hold(t, floatingVIP+":80", 3)
	preferred = startFrontend(t, network.RS1)
	p.awaitFloating(t, network.RS1, rigtest.RS1IP)
	if lost := open.Probe(rigtest.SlowResponse); len(lost) > 0 {
		t.Errorf("the failback ended connections: %v", lost)
	}

	t.Run("a restart without the API server", func(t *testing.T) {
		rigtest.Long(t)
		p.StopAPI(t)
		for _, node := range p.Directors {
			node.Director.Kill(t)
			node.Director.Start(t)
		}
		time.Sleep(20 * time.Second) // The new processes find both servers healthy.
		wantAnswers(t, floatingVIP+":80", map[string]int{network.RS1: 12})
	})
	t.Run("without failback", func(t *testing.T) {
		rigtest.Long(t)
		p.Patch(t, vs, `{"spec":{"floating":{"failback":"Disabled"}}}`)
		rigtest.Terminate(t, preferred, syscall.SIGKILL)
		p.awaitFloating(t, network.RS2, rigtest.RS2IP)
		startFrontend(t, network.RS1)
		stays := func(event string) {
			t.Log(event)
			time.Sleep(5 * time.Second)
			p.awaitFloating(t, network.RS2, rigtest.RS2IP)
		}
		stays("the preferred server has returned")
		active, standby := p.roles(t)
		active.Director.Crash(t)
		p.AwaitCandidates(t)
		stays("a director has restarted")
		p.Holder(t, 0).PowerOff(t)
		stays("the active director has lost power")
		p.Holder(t, 0).PowerOff(t)
		active.PowerOn(t)
		standby.PowerOn(t)
		p.AwaitCandidates(t)
		stays("both directors have rebooted")
	})
}

func TestClientsOnFloatingServers(t *testing.T) {
	const vip6 = "fd00:11::209"
	p := pool{rigtest.NewEmpty(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	hosts := []string{network.RS1, network.RS2}
	servers := map[string]*network.Process{}
	for _, host := range hosts {
		rigtest.Must(t, network.Sysctl(host, "net.ipv4.conf.all.rp_filter=1"))
		// The program fails while the host's address is tentative, and only its systemd unit would try again.
		awaitOutput(t, 10*time.Second, host, "ip -6 address show eth0 tentative", "inet6", false)
		program := network.BinDir + "/realserver --state-dir=" + network.StateDir(host)
		rigtest.Sh(t, host, program+" run --once --forward-local-clients --vip "+floatingVIP+","+vip6)
		t.Cleanup(func() { rigtest.Sh(t, host, program+" stop") })
		servers[host] = rigtest.Respond(t, host, ":80")
	}
	wantAll := func(want string) {
		t.Helper()
		rigtest.Eventually(t, 20*time.Second, func() error {
			for _, host := range append(hosts, network.Client) {
				for _, vip := range []string{floatingVIP, vip6} {
					for _, protocol := range []string{"tcp", "udp"} {
						if got := replier(t, network.Dial(host), protocol, rigtest.HTTP(vip)); got != want {
							return fmt.Errorf("%s reaches %q at %s by %s, want %q", host, got, vip, protocol, want)
						}
					}
				}
			}
			return nil
		})
	}
	if got := replier(t, network.Dial(network.RS2), "tcp", rigtest.HTTP(floatingVIP)); got != "" {
		t.Errorf("without a director for the address, %s answers", got)
	}
	vs := &v1alpha1.VirtualServer{Namespace: metav1.NamespaceDefault}
	rigtest.Decode(t, rigtest.FloatingSample, vs)
	vs6 := vs.DeepCopy()
	vs6.Name = "floating6"
	vs6.Spec.Addresses[0] = vip6
	vs6.Spec.RealServers[0].Address = "fd00:11::135"
	vs6.Spec.RealServers[1].Address = "fd00:11::138"
	for _, object := range []*v1alpha1.VirtualServer{vs, vs6} {
		p.Create(t, object)
		p.AwaitCondition(t, object.Name, v1alpha1.ConditionReady, v1alpha1.ReasonReady)
	}
	wantAll(network.RS1)
	rigtest.Terminate(t, servers[network.RS1], syscall.SIGKILL)
	wantAll(network.RS2)
	p.AwaitCandidates(t)
	p.Holder(t, 0).PowerOff(t)
	wantAll(network.RS2)
}

func TestNodesAsRealServers(t *testing.T) {
	p := pool{rigtest.NewEmpty(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].Nodes = &v1alpha1.NodeGrant{Ports: []v1alpha1.GrantedPort{{Port: 8080}}}
	})}
	director, worker := p.AddDirector(t), p.AddNode(t, network.Worker(1), nil)
	for _, node := range []*rigtest.Node{director, worker} {
		node.Agent.Start(t)
		node.Label(t, "ingress", "yes")
		rigtest.Respond(t, node.Name, ":8080")
	}
	vs := rigtest.Web("nodes", webVIP)
	vs.Spec.RealServers = nil
	vs.Spec.NodeSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"ingress": "yes"}}
	p.Create(t, vs)
	p.AwaitCondition(t, vs.Name, v1alpha1.ConditionAccepted, v1alpha1.ReasonRealServerNotAllowed)

	p.Patch(t, vs, `{"spec":{"ports":[{"port":80,"targetPort":8080}]}}`)
	p.AwaitReady(t, vs.Name)
	wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{director.Name: 2, worker.Name: 2})
	wantSource(t, network.Client, webVIP, "192.168.11.10")

	worker.Unlabel(t, "ingress")
	director.AwaitRealServers(t, webVIP, 1)
	wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{director.Name: 4})
	worker.Patch(t, `{"metadata":{"labels":{"ingress":"yes"},"annotations":{"lvs-operator.io/weight":"5"}}}`)
	director.AwaitRealServers(t, webVIP, 2)

	p.Patch(t, vs, `{"spec":{"scheduler":null,"floating":{}}}`)
	director.AwaitRealServers(t, webVIP, 1)
	wantAnswers(t, rigtest.HTTP(webVIP), map[string]int{worker.Name: 4})
}
