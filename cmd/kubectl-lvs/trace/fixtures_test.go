package trace

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

var addr = netip.MustParseAddr

var hosts = map[string]netip.Addr{
	"lb1": addr("192.0.2.1"), "lb2": addr("192.0.2.2"), "worker": addr("192.0.2.3"), "host": addr("192.0.2.4"), "behindNAT": addr("10.70.0.1"),
	"lb1-pod": addr("10.0.1.1"), "lb2-pod": addr("10.0.2.1"), "pod": addr("10.0.3.1"),
}

// newEvidence returns a site with two directors and a worker, which saw the packets that the text lists.
// Each item is "NODE KIND in|out INTERFACE", followed by options. A kind that starts with < goes to the client.
func newEvidence(text string) *evidence {
	e := &evidence{client: addr("192.0.2.10"), window: 10 * time.Second, traces: map[string]*telemetry.Trace{"lb1": {}, "lb2": {}, "worker": {}}}
	e.site = site{
		target: telemetry.Target{VIP: addr("192.0.2.200"), Port: 80, Protocol: "TCP"}, namespace: "shop",
		directors: []string{"lb1", "lb2"}, networks: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/24")},
		nodeAt: map[netip.Addr]string{hosts["lb1"]: "lb1", hosts["lb2"]: "lb2", hosts["worker"]: "worker"},
		servers: map[netip.Addr]server{
			hosts["lb1-pod"]: {"a", "lb1", "Node"}, hosts["lb2-pod"]: {"b", "lb2", "Node"}, hosts["pod"]: {"c", "worker", "Node"},
			hosts["host"]: {method: "DR"}, hosts["behindNAT"]: {method: "NAT"},
		},
	}
	addFlow(e, netip.AddrPortFrom(e.client, 40000), text)
	return e
}

func addFlow(e *evidence, client netip.AddrPort, text string) {
	byNode := map[string][]telemetry.Packets{}
	for item := range strings.SplitSeq(text, ";") {
		if words := strings.Fields(item); len(words) > 0 {
			byNode[words[0]] = append(byNode[words[0]], parsePackets(words[1:]))
		}
	}
	for node, all := range byNode {
		flow := telemetry.Flow{Client: client, Age: 5 * time.Second, Idle: time.Second, Packets: all}
		e.traces[node].Flows = append(e.traces[node].Flows, flow)
	}
}

func parsePackets(words []string) telemetry.Packets {
	kind, toClient := strings.CutPrefix(strings.ReplaceAll(words[0], "_", " "), "<")
	p := telemetry.Packets{Kind: telemetry.PacketKind(kind), ToClient: toClient, Outgoing: words[1] == "out", Interface: words[2], Count: 1}
	for _, option := range words[3:] {
		switch name, value, _ := strings.Cut(option, "="); name {
		case "via", "dnat":
			p.Server, p.Translated = hosts[value], name == "dnat"
		case "tunnel":
			p.Tunneled = true
		case "otherhost":
			p.OtherHost = true
		case "stalled":
			p.StalledBytes, _ = strconv.Atoi(value)
		default:
			panic(option)
		}
	}
	return p
}

// A change completes the evidence of a case.
type change = func(*evidence)

func connected(e *evidence) { e.own = &attempt{connected: true} }
func timedOut(e *evidence)  { e.own = &attempt{failure: "no reply"} }
func refused(e *evidence)   { e.own = &attempt{refused: true, failure: "connection refused"} }
func udp(e *evidence)       { e.target.Protocol = "UDP" }
func bgp(e *evidence)       { e.usesBGP = true }
func proxied(e *evidence)   { e.proxied = true }
func routed(e *evidence)    { e.client = addr("198.51.100.1") }

func without(node string) change { return func(e *evidence) { delete(e.traces, node) } }

func truncated(node string) change { return func(e *evidence) { e.traces[node].Truncated = true } }

func requests(from string, count int) change {
	return func(e *evidence) {
		e.traces["lb1"].Resolutions = []telemetry.Resolution{{From: addr(from), Interface: "eth0", Requests: count, Replies: count}}
	}
}

func onFlow(modify func(*telemetry.Flow)) change {
	return func(e *evidence) { modify(&e.traces["lb1"].Flows[0]) }
}

// acknowledged repeats the path of each SYN for an ACK.
func acknowledged(text string) string {
	for item := range strings.SplitSeq(text, ";") {
		if strings.Contains(item, " SYN ") {
			text += strings.Replace(item, " SYN ", " ACK ", 1) + ";"
		}
	}
	return text
}

var datagrams = strings.NewReplacer("SYN-ACK", "data", "SYN", "data").Replace
