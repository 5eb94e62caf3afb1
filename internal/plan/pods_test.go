package plan

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestForPods(t *testing.T) {
	annotate := func(name, value string) func(*Snapshot) {
		return func(s *Snapshot) { s.Pods[0].Annotations[name] = value }
	}
	onNode := func(value string) func(*Snapshot) {
		return func(s *Snapshot) { s.NodeObjects.States = map[string]string{"node-1": value, "node-2": "Disabled"} }
	}
	serving := plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Enabled"}, Destination: 1}
	excluded := func(reason string) plannedServer {
		return plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Enabled", Reason: reason}, Destination: -1}
	}
	for name, tc := range map[string]struct {
		change func(*Snapshot)
		// want omits the message; wantMessage is a substring of it.
		want        plannedServer
		wantMessage string
	}{
		"a ready pod has weight 1": {want: serving},
		"a weight": {
			change: annotate("lvs-operator.io/weight", "65535"),
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 65535, State: "Enabled"}, Destination: 65535},
		},
		"weight 0": {
			change: annotate("lvs-operator.io/weight", "0"),
			want:   plannedServer{Server: Server{Pod: "web-1", State: "Enabled"}},
		},
		"a weight that is too large": {
			change: annotate("lvs-operator.io/weight", "65536"), want: excluded("PodNotUsable"),
			wantMessage: `annotation lvs-operator.io/weight on pod web-1 is "65536"`,
		},
		"a non-numeric weight": {
			change: annotate("lvs-operator.io/weight", "two"), want: excluded("PodNotUsable"), wantMessage: `"two"`,
		},
		"a negative weight": {
			change: annotate("lvs-operator.io/weight", "-1"), want: excluded("PodNotUsable"), wantMessage: `"-1"`,
		},
		"an empty weight": {
			change: annotate("lvs-operator.io/weight", ""), want: excluded("PodNotUsable"), wantMessage: `""`,
		},
		"a long value is truncated": {
			change: annotate("lvs-operator.io/weight", strings.Repeat("9", 5000)), want: excluded("PodNotUsable"), wantMessage: `9999"; it must be`,
		},
		"drained by its annotation": {
			change: annotate("lvs-operator.io/state", "Drained"),
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Drained", Why: "drained by an annotation on the pod"}},
		},
		"disabled by its annotation": {
			change: annotate("lvs-operator.io/state", "Disabled"),
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Disabled", Why: "disabled by an annotation on the pod"}, Destination: -1},
		},
		"enabled by its annotation": {change: annotate("lvs-operator.io/state", "Enabled"), want: serving},
		"an unknown state": {
			change: annotate("lvs-operator.io/state", "drained"), want: excluded("PodNotUsable"),
			wantMessage: `annotation lvs-operator.io/state on pod web-1 is "drained"; it must be Enabled, Drained or Disabled`,
		},
		"drained by its node": {
			change: onNode("Drained"),
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Drained", Why: "drained by an annotation on node node-1"}},
		},
		"the node's stricter state wins": {
			change: func(s *Snapshot) {
				onNode("Disabled")(s)
				annotate("lvs-operator.io/state", "Drained")(s)
			},
			want: plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Disabled", Why: "disabled by an annotation on node node-1"}, Destination: -1},
		},
		"the pod's stricter state wins": {
			change: func(s *Snapshot) {
				onNode("Drained")(s)
				annotate("lvs-operator.io/state", "Disabled")(s)
			},
			want: plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Disabled", Why: "disabled by an annotation on the pod"}, Destination: -1},
		},
		"Enabled overrides nothing": {
			change: func(s *Snapshot) {
				onNode("Enabled")(s)
				annotate("lvs-operator.io/state", "Drained")(s)
			},
			want: plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Drained", Why: "drained by an annotation on the pod"}},
		},
		"all origins of the state are listed": {
			change: func(s *Snapshot) {
				onNode("Drained")(s)
				annotate("lvs-operator.io/state", "Drained")(s)
				s.VirtualServers[0].Annotations = map[string]string{"lvs-operator.io/drained-servers": "192.168.11.101"}
			},
			want: plannedServer{Server: Server{
				Pod: "web-1", Weight: 1, State: "Drained",
				Why: "drained by an annotation on the pod and an annotation on node node-1 and an annotation on the VirtualServer",
			}},
		},
		"an invalid node state is reported and ignored": {
			change: onNode("drain"),
			want: plannedServer{Server: Server{
				Pod: "web-1", Weight: 1, State: "Enabled",
				Why: `annotation lvs-operator.io/state on node node-1 is "drain" and is ignored; it must be Enabled, Drained or Disabled`,
			}, Destination: 1},
		},
		"an unready pod stays in the plan": {
			change: func(s *Snapshot) { s.Pods[0].Ready = false },
			want:   plannedServer{Server: serving.Server, Destination: 1, Unready: "its pod is not ready"},
		},
		"a terminating pod is removed even if ready": {
			change: func(s *Snapshot) { s.Pods[0].Terminating = true },
			want:   plannedServer{Server: Server{Pod: "web-1", Weight: 1, State: "Disabled", Why: "its pod is terminating"}, Destination: -1},
		},
		"in the network of a director, without an agent": {
			change: func(s *Snapshot) {
				s.Directors[netip.MustParseAddr("192.168.11.101")] = "lb-3"
				delete(s.Prepared, "web-1")
			},
			want: serving,
		},
		"in the network of a starting director": {
			change: func(s *Snapshot) {
				s.Directors[netip.MustParseAddr("192.168.11.101")] = "lb-3"
				s.UnreadyDirectors = map[string]string{"lb-3": "Starting"}
			},
			want: plannedServer{Server: serving.Server, Destination: 0, Unready: "director lb-3 is not ready: Starting"},
		},
		"in the network of a director, without the guard": {
			change: func(s *Snapshot) {
				s.Directors[netip.MustParseAddr("192.168.11.101")] = "lb-3"
				s.Pool.Spec.Guard = v1alpha1.GuardDisabled
			},
			want: excluded("RealServerIsDirector"), wantMessage: "pod web-1 uses the address of director lb-3",
		},
		"on another address of a director": {
			change: func(s *Snapshot) { s.Pods[0].HostNetwork, s.Pods[0].Node = true, "lb-2" },
			want:   excluded("RealServerIsDirector"), wantMessage: "lb-2",
		},
		"in the network of another node":           {change: func(s *Snapshot) { s.Pods[0].HostNetwork = true }, want: serving},
		"on a director's node, in its own network": {change: func(s *Snapshot) { s.Pods[0].Node = "lb-2" }, want: serving},
		"outside the pool's allow list":            {change: func(s *Snapshot) { s.Pool.Spec.Allow[0].RealServers = nil }, want: serving},
		"its address is an older VIP": {
			change: func(s *Snapshot) {
				s.VirtualServers = append(s.VirtualServers, spectest.NewServer("shop", "alt", -1).WithPort(81, v1alpha1.ProtocolTCP).WithAddresses("192.168.11.200", "192.168.11.101").Object())
				s.Pool.Spec.Allow[0].Addresses = append(s.Pool.Spec.Allow[0].Addresses, "192.168.11.101")
			},
			want: excluded("PodNotUsable"), wantMessage: "pod address 192.168.11.101 is a VIP of shop/alt",
		},
		"its address is a newer VIP": {
			change: func(s *Snapshot) {
				s.VirtualServers = append(s.VirtualServers, spectest.NewServer("shop", "alt", 1).WithPort(81, v1alpha1.ProtocolTCP).WithAddresses("192.168.11.200", "192.168.11.101").Object())
				s.Pool.Spec.Allow[0].Addresses = append(s.Pool.Spec.Allow[0].Addresses, "192.168.11.101")
			},
			want: serving,
		},
		"its address is the sorry server's": {
			change: func(s *Snapshot) {
				s.VirtualServers[0].Spec.SorryServer = &v1alpha1.SorryServer{Address: "192.168.11.101"}
			},
			want: excluded("PodNotUsable"), wantMessage: "also the sorry server",
		},
		"not reported by an agent": {
			change: func(s *Snapshot) { delete(s.Prepared, "web-1") },
			want:   excluded("NotPrepared"), wantMessage: "the agent on node node-1 has not reported this pod",
		},
		"prepared only with another VIP": {
			change: func(s *Snapshot) {
				s.Prepared["web-1"] = Preparation{PodAddresses: s.Pods[0].Addresses, VIPs: []netip.Addr{netip.MustParseAddr("192.168.11.201")}}
			},
			want: excluded("NotPrepared"), wantMessage: "the agent on node node-1 has not added 192.168.11.200",
		},
		"its runtime has its own network stack": {
			change: func(s *Snapshot) {
				s.Prepared["web-1"] = Preparation{PodAddresses: s.Pods[0].Addresses, Reason: v1alpha1.ReasonOwnNetworkStack}
			},
			want: excluded("OwnNetworkStack"), wantMessage: "the container runtime gives pod web-1",
		},
		"the agent has prepared another network namespace": {
			change: func(s *Snapshot) {
				s.Prepared["web-1"] = Preparation{PodAddresses: []netip.Addr{netip.MustParseAddr("192.168.11.109")}, VIPs: []netip.Addr{s.Key.Addr}}
			},
			want: excluded("NotPrepared"), wantMessage: "the network namespace of 192.168.11.101",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := podSnapshot(makePod("web-1", "192.168.11.101"), makePod("web-2", "192.168.11.102"))
			s.Pods[1].Node = "node-3"
			if tc.change != nil {
				tc.change(&s)
			}
			desired := mustPlan(t, s)
			got, shown := planned(desired, "192.168.11.101")
			if message := got.Message; !shown || (message == "") != (tc.want.Reason == "") || !strings.Contains(message, tc.wantMessage) || len(message) > 200 {
				t.Errorf("message = %q, want it to contain %q", message, tc.wantMessage)
			}
			got.Message = ""
			tc.want.HostNetwork = s.Pods[0].HostNetwork
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("web-1 (-want +got):\n%s", diff)
			}
			if other, _ := planned(desired, "192.168.11.102"); other.Destination != 1 || other.Unready != "" {
				t.Errorf("web-2 = %+v, want it unaffected by web-1", other)
			}
		})
	}
}

func TestForIgnoresIrrelevantPods(t *testing.T) {
	for name, change := range map[string]func(*Pod){
		"of another namespace":  func(p *Pod) { p.Name.Namespace = "blog" },
		"without the label":     func(p *Pod) { p.Labels = nil },
		"finished":              func(p *Pod) { p.Finished = true },
		"without an address":    func(p *Pod) { p.Addresses = nil },
		"of another family":     func(p *Pod) { p.Addresses = []netip.Addr{netip.MustParseAddr("fd00:11::101")} },
		"with no valid address": func(p *Pod) { p.Addresses = []netip.Addr{{}} },
	} {
		t.Run(name, func(t *testing.T) {
			pod := makePod("web-1", "192.168.11.101")
			change(&pod)
			if desired := mustPlan(t, podSnapshot(pod)); len(desired.Servers) > 0 || len(desired.State.Services) != 1 {
				t.Errorf("servers = %v of %d services, want none of 1", desired.Servers, len(desired.State.Services))
			}
		})
	}
}

func TestForExcludesUnusablePodAddresses(t *testing.T) {
	for address, vip := range map[string]string{
		"127.0.0.1":             "192.168.11.200",
		"169.254.169.254":       "192.168.11.200",
		"224.0.0.1":             "192.168.11.200",
		"255.255.255.255":       "192.168.11.200",
		"192.168.11.200":        "192.168.11.200",
		"::ffff:192.168.11.101": "fd00:11::200",
		"fe80::1%eth0":          "fd00:11::200",
		"fd00:11::1%eth0":       "fd00:11::200",
	} {
		t.Run(address, func(t *testing.T) {
			s := podSnapshot(makePod("web-1", address))
			s.Key.Addr = netip.MustParseAddr(vip)
			s.VirtualServers[0].Spec.Addresses = []v1alpha1.IPAddress{v1alpha1.IPAddress(vip)}
			desired := mustPlan(t, s)
			server := desired.Servers[destinationKey(serviceKey(vip, 80, netstate.TCP), address)]
			if server.Reason != "PodNotUsable" || !strings.Contains(server.Message, address) || len(desired.State.Destinations) > 0 {
				t.Errorf("server = %+v with %d destinations, want it excluded as PodNotUsable", server, len(desired.State.Destinations))
			}
		})
	}
}

func TestForPodSelectors(t *testing.T) {
	for name, tc := range map[string]struct {
		selector   metav1.LabelSelector
		want       int
		wantReason string
	}{
		"an empty selector matches all": {want: 2},
		"labels":                        {selector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}, want: 1},
		"expressions":                   {selector: metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "app", Operator: "DoesNotExist"}}}, want: 1},
		"no match":                      {selector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "db"}}},
		"an invalid operator":           {selector: metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "app", Operator: "Like"}}}, wantReason: "Invalid"},
		"an invalid label key":          {selector: metav1.LabelSelector{MatchLabels: map[string]string{"a b": "c"}}, wantReason: "Invalid"},
	} {
		t.Run(name, func(t *testing.T) {
			other := makePod("other", "192.168.11.102")
			other.Labels = nil
			s := podSnapshot(makePod("web-1", "192.168.11.101"), other)
			s.VirtualServers[0].Spec.PodSelector = &tc.selector
			desired, rejections := For(s)
			if len(desired.State.Destinations) != tc.want {
				t.Errorf("%d destinations, want %d", len(desired.State.Destinations), tc.want)
			}
			reason := ""
			for _, r := range rejections {
				reason = r.Reason
			}
			if reason != tc.wantReason {
				t.Errorf("rejections = %v, want %q", rejections, tc.wantReason)
			}
		})
	}
}

func TestForPrefersTheUsablePodOfAnAddress(t *testing.T) {
	for name, spoil := range map[string]func(*Snapshot, *Pod){
		"one is terminating":  func(_ *Snapshot, p *Pod) { p.Terminating = true },
		"one is not ready":    func(_ *Snapshot, p *Pod) { p.Ready = false },
		"one is disabled":     func(_ *Snapshot, p *Pod) { p.Annotations["lvs-operator.io/state"] = "Disabled" },
		"one is not usable":   func(_ *Snapshot, p *Pod) { p.Annotations["lvs-operator.io/weight"] = "x" },
		"one is not prepared": func(s *Snapshot, p *Pod) { delete(s.Prepared, p.UID) },
		"one has finished":    func(_ *Snapshot, p *Pod) { p.Finished = true },
	} {
		for _, bad := range []int{0, 1} {
			t.Run(name, func(t *testing.T) {
				s := podSnapshot(makePod("web-1", "192.168.11.101"), makePod("web-2", "192.168.11.101"))
				spoil(&s, &s.Pods[bad])
				got, _ := planned(mustPlan(t, s), "192.168.11.101")
				want := plannedServer{Server: Server{Pod: s.Pods[1-bad].Name.Name, Weight: 1, State: "Enabled"}, Destination: 1}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("the server (-want +got):\n%s", diff)
				}
			})
		}
	}
}

func TestDrainedServersAnnotation(t *testing.T) {
	const note = `annotation lvs-operator.io/drained-servers contains `
	for text, tc := range map[string]struct {
		drained bool
		note    string
	}{
		"192.168.11.135":                   {drained: true},
		" 192.168.11.1 , 192.168.11.135 ,": {drained: true},
		"::ffff:192.168.11.135":            {drained: true},
		"192.168.11.138":                   {},
		"":                                 {},
		"web-1,192.168.11.135":             {drained: true, note: note + `"web-1", which is not an IP address`},
		"fe80::1%eth0,192.168.11.135:80,10.0.0.0/8": {note: note + `"fe80::1%eth0", which is not an IP address, and 2 more`},
	} {
		t.Run(text, func(t *testing.T) {
			vs := spectest.NewServer("shop", "web", 0).Object()
			vs.Annotations = map[string]string{"lvs-operator.io/drained-servers": text}
			got, _ := planned(mustPlan(t, testSnapshot("192.168.11.200", vs)), "192.168.11.135")
			want := plannedServer{Server: Server{Weight: 1, State: "Enabled", Why: tc.note}, Destination: 1}
			if tc.drained {
				want.State, want.Destination, want.Why = "Drained", 0, "drained by an annotation on the VirtualServer"
				if tc.note != "" {
					want.Why += "; " + tc.note
				}
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("the server (-want +got):\n%s", diff)
			}
		})
	}
}

func TestForDescribesDrainedAndDisabledServers(t *testing.T) {
	vs := spectest.NewServer("shop", "web", 0).With(func(s *v1alpha1.VirtualServerSpec) {
		s.RealServers[0].State = v1alpha1.RealServerDrained
		s.RealServers[1].State = v1alpha1.RealServerDisabled
	}).Object()
	desired := mustPlan(t, testSnapshot("192.168.11.200", vs))
	want := map[netstate.DestinationKey]Server{
		testWeb1: {Weight: 1, State: "Drained", Why: "drained by the spec"},
		testWeb2: {Weight: 2, State: "Disabled", Why: "disabled by the spec"},
	}
	if diff := cmp.Diff(want, desired.Servers, byValue...); diff != "" {
		t.Errorf("servers (-want +got):\n%s", diff)
	}
}
