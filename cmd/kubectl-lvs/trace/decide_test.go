package trace

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	arrived   = "lb1 SYN in eth0;"
	sent      = arrived + "lb1 SYN out eth0 via=worker;"
	onNode    = sent + "worker SYN in eth0;"
	atPod     = onNode + "worker SYN out cni0 dnat=pod;"
	answered  = atPod + "worker <SYN-ACK in cni0 dnat=pod;"
	replied   = answered + "worker <SYN-ACK out eth0;"
	onOwnNode = arrived + "lb1 SYN out veth-lvs0; lb1 SYN in veth-lvs1;"
	toOutside = arrived + "lb1 SYN out eth0 via=host;"
	byNAT     = arrived + "lb1 SYN out eth1 dnat=behindNAT;"
	tunneled  = arrived + "lb1 SYN out eth0 via=worker tunnel;"
	// With BGP, a standby can forward to the active director's pod.
	viaStandby = "lb2 SYN in eth0; lb2 SYN out eth0 via=lb1; lb1 SYN in eth0;"
	byLB1Pod   = "lb1 SYN out cni0 dnat=lb1-pod; lb1 <SYN-ACK in cni0 dnat=lb1-pod; lb1 <SYN-ACK out eth0;"
)

var complete = acknowledged(replied)

type decision struct {
	name, packets string
	// want has the status, the cause if there is one, and the last hop. mentions is a part of the report.
	want, mentions string
	changes        []change
}

func row(name, packets, want, mentions string, changes ...change) decision {
	return decision{name, packets, want, mentions, changes}
}

var working = []decision{
	row("a pod on a worker", complete, "ok: into the client", "answers from this machine", connected),
	row("a pod on the director", acknowledged(onOwnNode+byLB1Pod), "ok: into the client", "to pod a", connected),
	row("through a standby", acknowledged(viaStandby+byLB1Pod), "ok: into the client", "out of lb2", connected, bgp),
	row("an external host", acknowledged(toOutside), "ok: into the client", "into 192.0.2.4 unknown false [not observed]", connected),
	row("NAT", acknowledged(byNAT+"lb1 <SYN-ACK in eth1 dnat=behindNAT; lb1 <SYN-ACK out eth0;"), "ok: into the client", "", connected),
	row("kube-proxy", acknowledged(arrived+"lb1 <SYN-ACK out eth0;"), "ok: into the client", "", connected, proxied),
	row("eBPF hides the pod", acknowledged(onNode+"worker <SYN-ACK out eth0;"), "ok: into the client", "not observed", connected),
	row("a flooded frame", complete+"lb2 SYN in eth0 otherhost;", "ok: into the client", "out of lb1", connected),
	row("a working asymmetric route", acknowledged(answered+"worker <SYN-ACK out eth1;"), "ok: into the client", "", connected),
	row("a client behind NAT", complete, "ok: into the client", "NAT appears to change", connected, routed),
	row("a client on a node", "", "ok: into the client", "is a node", connected, func(e *evidence) { e.client = hosts["worker"] }),
	row("a download", complete+"worker <data out eth0;", "ok: transfer", "answers from 192.0.2.10."),
	row("an upload that recovered", complete+"lb1 data in eth0 stalled=1500; worker data in eth0;", "ok: into the client", "sent no data"),
	row("a server that awaits a header", complete+"lb1 data in eth0; worker data in eth0;", "ok: into the client", "PROXY protocol"),
	row("UDP", datagrams(replied), "ok: into the client", "Only the client knows", udp),
	row("UDP without replies", datagrams(atPod), "unknown ServerSilent: from pod c (10.0.3.1)", "", udp),
	row("UDP to an external host", datagrams(toOutside), "unknown: into the client", "", udp),
	row("one-way UDP with eBPF", datagrams(onNode), "unknown DroppedOnNode: to the server", "", udp),
	row("an idle client, and a stranger's ARP", "", "unknown NothingArrived: into a director", "", routed, requests("192.0.2.77", 3)),
	row("an idle client", "", "unknown NothingArrived: into a director", ""),
	row("a client of another protocol", "", "unknown NothingArrived: into a director", "another port or protocol"),
	row("a scan", replied+"lb1 RST in eth0;", "unknown: into the client", "resets"),
	row("an old connection", "lb1 ACK in eth0;", "unknown: from the server", "no new one"),
	row("a late attempt", sent, "unknown: client", "overlapped", onFlow(func(f *telemetry.Flow) { f.Age = time.Millisecond })),
	row("an early attempt", sent, "unknown: client", "overlapped", onFlow(func(f *telemetry.Flow) { f.Idle = time.Minute })),
	row("a proxy", "", "unknown AnsweredByOtherHost: into a director", "", connected, routed),
}

var broken = []decision{
	row("Wi-Fi", "", "failed NothingArrived: into a director", "Wi-Fi", timedOut),
	row("an import policy", "", "failed NothingArrived: into a director", "import policy", timedOut, routed, bgp),
	row("a stranger with the same port", complete, "failed NothingArrived: into a director", "", timedOut, routed),
	row("ARP inspection", "", "failed NotResolved: into a director", "answers 3 of 3", timedOut, requests("192.0.2.10", 3)),
	row("ARP inspection before a router", "", "failed NotResolved: into a director", "", timedOut, routed, requests("192.0.2.254", 3)),
	row("a stranger's ARP", "", "failed NothingArrived: into a director", "", timedOut, routed, requests("192.0.2.77", 1)),
	row("requests reach only the standby", "", "failed NotResolved: into a director", "Wi-Fi", timedOut, func(e *evidence) {
		e.traces["lb2"].Resolutions = []telemetry.Resolution{{From: e.client, Requests: 3}}
	}),
	row("a host behind a blocked tunnel", arrived+"lb1 SYN out eth0 via=host tunnel;", "failed ServerSilent: into the client", "IPIP", timedOut),
	row("a tunnel host with rp_filter", arrived+"lb1 SYN out eth0 via=host tunnel;", "failed ServerSilent: into the client", "rp_filter", timedOut),
	row("a stale ARP entry", "lb1 SYN in eth0 otherhost;", "failed NothingArrived: into a director", "ip neighbor", timedOut, routed),
	row("a duplicate address", "", "failed AnsweredByOtherHost: into a director", "", connected),
	row("an input firewall", arrived, "failed DroppedOnDirector: out of lb1", "firewall of lb1", timedOut),
	row("a rejecting firewall", arrived+"lb1 <ICMP_unreachable out eth0;", "failed DroppedOnDirector: out of lb1", "ICMP", refused),
	row("anti-spoofing", sent, "failed DroppedByNetwork: into worker", "anti-spoofing", timedOut),
	row("anti-spoofing for UDP", datagrams(sent), "failed DroppedByNetwork: into worker", "--from 192.0.2.10", udp),
	row("a blocked tunnel", tunneled, "failed DroppedByNetwork: into worker", "protocols 4 and 41", timedOut),
	row("a stateful hypervisor", replied+acknowledged(sent), "failed DroppedByNetwork: into worker", "stateful", connected),
	row("a policy", onNode, "failed DroppedOnNode: to the server", "-n shop describe networkpolicies", timedOut),
	row("a policy on one node", onOwnNode, "failed DroppedOnNode: to the server", "firewall of lb1", timedOut),
	row("a policy behind a standby", viaStandby, "failed DroppedOnNode: to the server", "firewall of lb1", timedOut, bgp),
	row("a wrong port", atPod+"worker <RST in cni0 dnat=pod;", "failed NotListening: from pod c (10.0.3.1)", "describe pod c", refused),
	row("a wrong UDP port", datagrams(atPod)+"worker <ICMP_unreachable in cni0 dnat=pod;", "failed NotListening: from pod c (10.0.3.1)", "", udp),
	row("a silent pod", atPod, "failed ServerSilent: from pod c (10.0.3.1)", "exec c -- ip route"),
	row("a silent host", toOutside, "failed ServerSilent: into the client", "lacks the VIP", timedOut),
	row("a refusing host", toOutside, "failed NotListening: into the client", "", refused),
	row("a wrong gateway", byNAT, "failed ServerSilent: from 10.70.0.1", "gateway", timedOut),
	row("kube-proxy is silent", arrived, "failed NotLocated: out of lb1", "kube-proxy", timedOut, proxied),
	row("a firewall before kube-proxy", arrived+"lb1 <ICMP_unreachable out eth0;", "failed NotLocated: out of lb1", "firewall", refused, proxied),
	row("a wrong port with eBPF", onNode+"worker <RST out eth0;", "failed NotListening: out of worker", "1 RST", refused),
	row("no route back", answered, "failed AnswersLost: out of worker", "no route", timedOut),
	row("filtered replies", replied, "failed AnswersLost: into the client", "from the VIP"),
	row("a second network", answered+"worker <SYN-ACK out eth1;", "failed AsymmetricRoute: into the client", "through eth1", timedOut),
	row("replies bypass a firewall", replied, "failed AsymmetricRoute: into lb1", "no ACK", connected),
	row("a large download", complete+"worker <data out eth0 stalled=1500;", "failed PacketsTooLarge: transfer", "1500 bytes"),
	row("a large upload", complete+"lb1 data in eth0 stalled=1500;", "failed PacketsTooLarge: transfer", ""),
	row("a lost upload", complete, "failed PacketsTooLarge: transfer", "", onFlow(func(f *telemetry.Flow) { f.MissingBytes = 1448 })),
	row("a forgotten connection", "lb1 data in eth0 stalled=80;", "failed TransferStalled: transfer", ""),
	row("a silent agent", sent, "failed NotLocated: into the client", "", timedOut, without("worker")),
	row("a silent director", "", "failed NotLocated: into the client", "", timedOut, without("lb1")),
	row("a flood", arrived, "failed NotLocated: into the client", "", timedOut, truncated("lb1")),
	row("one of two flows", complete, "failed DroppedByNetwork: into worker", "1 of 2 flows", func(e *evidence) {
		addFlow(e, netip.AddrPortFrom(e.client, 40001), sent)
	}),
}

func (d decision) evidence() *evidence {
	e := newEvidence(d.packets)
	for _, change := range d.changes {
		change(e)
	}
	return e
}

func TestDecide(t *testing.T) {
	for _, d := range append(working, broken...) {
		t.Run(d.name, func(t *testing.T) {
			report := decide(d.evidence())
			got := string(report.Status)
			if p := report.Problem; p != nil {
				got += " " + p.Cause
				if p.Command == "" || len(p.LikelyCauses) == 0 {
					t.Errorf("the problem is incomplete: %+v", p)
				}
			}
			got += ": " + report.Hops[len(report.Hops)-1].Name
			if text := fmt.Sprint(report.Hops, report.Summary, report.Problem); got != d.want || !strings.Contains(text, d.mentions) {
				t.Errorf("got %q, want %q with %q:\n%s", got, d.want, d.mentions, text)
			}
		})
	}
}

func TestIncompleteCapturesRaiseNoAlarm(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, d := range working {
			e := d.evidence()
			for _, node := range e.nodes() {
				switch rapid.SampledFrom([]string{"complete", "missing", "truncated"}).Draw(t, node) {
				case "missing":
					without(node)(e)
				case "truncated":
					truncated(node)(e)
					for i, flow := range e.traces[node].Flows {
						e.traces[node].Flows[i].Packets = flow.Packets[:rapid.IntRange(1, len(flow.Packets)).Draw(t, "kept")]
					}
				}
			}
			if report := decide(e); report.Status == diagnose.Failed {
				t.Fatalf("%s: %s\n%v", d.name, report.Summary, report.Hops)
			}
		}
	})
}

func TestDiagnosisExplainsADirectorThatDoesNotForward(t *testing.T) {
	for step, want := range map[string]string{"servers": "Diagnosed", "last hop": CauseDroppedOnDirector} {
		report := decide(newEvidence(arrived))
		path := diagnose.Path{Steps: []diagnose.Step{{Name: step}}, Problem: &diagnose.Problem{Cause: "Diagnosed"}}
		report.Explain(diagnose.Report{Paths: []diagnose.Path{path}})
		if report.Problem.Cause != want || !strings.HasSuffix(report.Summary, ": "+want) {
			t.Errorf("after the step %s: got %s and %q, want %s", step, report.Problem.Cause, report.Summary, want)
		}
	}
}

func TestNetworkFaultsOfferTheProxy(t *testing.T) {
	site := remedy.ForService(&cluster.State{}, "shop", "web")
	offer := site.ProxyOffer()
	ofService := func(e *evidence) { e.remedies = *site }
	for packets, want := range map[string]bool{
		sent: true, tunneled: true, answered: true, replied: true, answered + "worker <SYN-ACK out eth1;": true, toOutside: true,
		arrived: false, onNode: false,
	} {
		report := decide(row("", packets, "", "", timedOut, ofService).evidence())
		if got := strings.HasPrefix(report.Problem.Remedy, offer+". Otherwise, "); got != want {
			t.Errorf("%s: got the remedy %q, want the offer: %t", packets, report.Problem.Remedy, want)
		}
	}
}
