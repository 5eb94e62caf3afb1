package cli

import (
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// wantRun runs a command, and matches patterns against both outputs, in which it first joins adjacent spaces.
func (c *fakeCluster) wantRun(t *testing.T, status int, command string, patterns ...string) string {
	t.Helper()
	out, messages := c.run(t, status, command)
	got := regexp.MustCompile(" +").ReplaceAllString(out+messages, " ")
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%s: nothing matches %q:\n%s", command, pattern, got)
		}
	}
	return got
}

func answering(path string, first, second any) *fakeCluster {
	return &fakeCluster{answers: map[[2]string]any{{"director-lb-1", path}: first, {"director-lb-2", path}: second}}
}

func TestTopByClient(t *testing.T) {
	t.Parallel()
	load := telemetry.Load{Packets: 1000, Bytes: 60_000, Attempts: 10}
	sample := telemetry.Clients{Total: load.Plus(load), Clients: []telemetry.Client{{Address: "198.51.100.7", Load: load}}}
	c := answering(telemetry.ClientsPath, sample, sample).start(t, 2)
	c.wantRun(t, 0, "top --by client vs/app-0", "198.51.100.7 50% 2.0k 120.0k 20\n.all clients. 100% 4.0k")
	c.wantRun(t, 0, "top --by client 10.1.0.0:80 -o json", `"address": "198.51.100.7",\s+"packets": 2000`)
	c.wantRun(t, 2, "top --by client", "needs an argument")
	c.wantRun(t, 2, "top --by pod vs/app-0", "the only value is client")
	c.wantRun(t, 2, "top --by client 10.1.0.0:81", "no VirtualServer matches")
	answering(telemetry.ClientsPath, sample, nil).start(t, 2).wantRun(t, 0, "top --by client vs/app-0", " 1.0k ", "Warning: the director on lb-2 runs an older")
	answering(telemetry.ClientsPath, nil, nil).start(t, 2).wantRun(t, 2, "top --by client vs/app-0", "upgrade the operator")
}

func TestTopByClientShowsNoShareWithoutTraffic(t *testing.T) {
	t.Parallel()
	c := answering(telemetry.ClientsPath, telemetry.Clients{}, telemetry.Clients{}).start(t, 1)
	c.wantRun(t, 0, "top --by client vs/app-0 --request-timeout 1m", `\(all clients\) - 0 0 0\n`)
}

func TestTopByClientReportsAFailedList(t *testing.T) {
	t.Parallel()
	c := &fakeCluster{intercept: func(w http.ResponseWriter, resource, _ string) bool {
		return resource == "virtualservers" && failWith(w, "etcd has no leader")
	}}
	c.start(t, 1).wantRun(t, 2, "top --by client vs/app-0 --request-timeout 1m", "error: .*etcd has no leader")
}

func TestTopOmitsServersThatAreUp(t *testing.T) {
	t.Parallel()
	c := new(fakeCluster).start(t, 2)
	c.ports["director-lb-1"][0].Servers[3].State = "Down"
	if got := c.wantRun(t, 0, "top", `\(Down\) pod-on-node-1`); strings.Count(got, "\n") != 4 {
		t.Errorf("want a heading, two ports and one server:\n%s", got)
	}
	c.wantRun(t, 0, "top vs/app-0", "pod-on-node-0")
	c.wantRun(t, 0, "top -o json", "pod-on-node-0")
}

func TestRequestTimeoutAppliesToLiveData(t *testing.T) {
	t.Parallel()
	c := (&fakeCluster{delay: 4500 * time.Millisecond}).start(t, 1)
	if got := c.wantRun(t, 0, "status --request-timeout 1m"); strings.Contains(got, "did not respond") {
		t.Error(got)
	}
}

// listed returns connections to node-1 with some idle times.
func listed(idleSeconds ...int) telemetry.Connections {
	list := telemetry.Connections{Total: len(idleSeconds)}
	for i, idle := range idleSeconds {
		list.Connections = append(list.Connections, telemetry.Connection{
			Client: netip.AddrPortFrom(netip.MustParseAddr("198.51.100.7"), uint16(1024+i)), Server: netip.MustParseAddr("10.2.0.1"), IdleSeconds: idle,
			Target: telemetry.Target{VIP: netip.MustParseAddr("10.1.0.0"), Port: 80, Protocol: "TCP"},
		})
	}
	return list
}

func TestConnections(t *testing.T) {
	t.Parallel()
	partial := listed(99, 2, 5)
	partial.Incomplete, partial.Read, partial.Entries = true, 10, 50
	partial.Clients = map[netip.Addr]int{netip.MustParseAddr("198.51.100.7"): 3}
	c := answering(telemetry.ConnectionsPath, listed(90, 9), partial).start(t, 2)
	c.wantRun(t, 0, "connections vs/app-0", "IDLE\n198.51.100.7:1025 10.1.0.0:80/TCP 10.2.0.1 pod-on-node-1 node-1 2s\n.* 5s\n.* 1m30s\nEstablished: 3",
		"the director on lb-2 read 10 of 50 entries")
	c.wantRun(t, 0, "connections --server node/node-1 --by client", "198.51.100.7 3\n")
	c.wantRun(t, 0, "connections vs/app-0 -o json", `"incomplete": true`)
	c.wantRun(t, 2, "connections", "or set --server")
	c.wantRun(t, 2, "connections vs/app-0 --client web", "is not an IP address")
	c.wantRun(t, 2, "connections vs/app-0 --server 192.0.2.99", "no port with IPVS connections matches")
	answering(telemetry.ConnectionsPath, nil, nil).start(t, 2).wantRun(t, 2, "connections vs/app-0", "upgrade the operator")
}

func TestDrainIgnoresOnlyConnectionsThatAreKnownToBeSilent(t *testing.T) {
	t.Parallel()
	silent, incomplete := listed(400), listed(400)
	incomplete.Incomplete = true
	for name, tc := range map[string]struct {
		flags  string
		second any
		status int
		want   string
	}{
		"no flag":             {"", silent, 1, "(?s)Connections left: 1\n.*198.51.100.7:1024 .* 6m40s\n.*add --idle 5m"},
		"silent":              {"--idle 5m", silent, 0, "(?s)Ignoring the remaining.*198.51.100.7:1024"},
		"busy on another":     {"--idle 5m", listed(3), 1, " 3s\n"},
		"possibly cached":     {"--idle 400s", silent, 1, "Timed out"},
		"incomplete":          {"--idle 5m", incomplete, 1, "entries in the time allowed"},
		"director of 0.9.0":   {"--idle 5m", nil, 1, "upgrade the operator"},
		"a negative duration": {"--idle -1s", silent, 2, "positive duration"},
	} {
		t.Run(name, func(t *testing.T) {
			c := answering(telemetry.ConnectionsPath, silent, tc.second).start(t, 3)
			c.ports["realserver-node-1"][0].Servers[0].Traffic = &telemetry.Traffic{Active: 1}
			c.wantRun(t, tc.status, "drain node/node-1 --wait --timeout 0s "+tc.flags, tc.want)
		})
	}
}

func TestQueryNarrowsARange(t *testing.T) {
	port := &telemetry.Port{Ranges: []telemetry.PortRange{{Protocol: "TCP", First: 5000, Last: 5100}, {Protocol: "UDP", First: 5000, Last: 5100}}}
	got := narrowed(port, diagnose.Query{Target: telemetry.Target{Port: 5005, Protocol: "UDP"}})
	if diff := cmp.Diff([]telemetry.PortRange{{Protocol: "UDP", First: 5005, Last: 5005}}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
