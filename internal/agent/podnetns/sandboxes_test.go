package podnetns_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
)

func addrs(texts ...string) []netip.Addr {
	var list []netip.Addr
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

func list(t *testing.T, c *podnetns.Client, selected func(string, string) bool) []podnetns.Sandbox {
	t.Helper()
	got, err := c.Sandboxes(t.Context(), selected)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestNamespaceIsFoundWithBothRuntimes(t *testing.T) {
	s := startServer(t)
	s.sandboxes = []*cri.PodSandboxStatusResponse{
		sandbox("8f0c", "a", 1, containerd("/var/run/netns/cni-1f2e"), "10.0.1.7", "fd00:1::7"),
		sandbox("77aa", "b", 2, crio("/var/run/crio/netns/6c1f-22"), "10.0.1.8"),
		withHostNetwork(sandbox("90bb", "c", 3, hostNetworkInfo)),
		sandbox("90bc", "d", 3, hostNetworkInfo, "192.0.2.1"),
	}
	c := s.client(t, func(o *podnetns.Options) { o.NetNS = "/var/run/crio/netns" })
	sandboxOf := func(id, uid string, second int64) podnetns.Sandbox {
		return podnetns.Sandbox{
			ID: id, PodUID: uid, Namespace: "default", Name: "pod-" + uid, Created: time.Unix(second, 0), Ready: true,
		}
	}
	want := []podnetns.Sandbox{
		sandboxOf("8f0c", "a", 1), sandboxOf("77aa", "b", 2), sandboxOf("90bb", "c", 3), sandboxOf("90bc", "d", 3),
	}
	want[0].NetNS, want[0].Addresses = "/run/netns/cni-1f2e", addrs("10.0.1.7", "fd00:1::7")
	want[1].NetNS, want[1].Addresses = "/run/crio/netns/6c1f-22", addrs("10.0.1.8")
	want[2].HostNetwork = true
	want[3].HostNetwork, want[3].Addresses = true, addrs("192.0.2.1")
	if diff := cmp.Diff(want, list(t, c, selectAll), cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("sandboxes (-want +got):\n%s", diff)
	}
}

func TestInvalidSandboxDoesNotAffectOthers(t *testing.T) {
	tests := map[string]struct {
		bad  *cri.PodSandboxStatusResponse
		want string
	}{
		"no info":               {sandbox("bad", "a", 1, "", "10.0.1.7"), "parsing the sandbox info"},
		"no configuration":      {sandbox("bad", "a", 1, `{"pid":7}`, "10.0.1.7"), "no runtimeSpec"},
		"a foreign path":        {sandbox("bad", "a", 1, crio("/etc/passwd"), "10.0.1.7"), `set realServer.netnsDir (--netns-dir) to "/etc"`},
		"a path that leads out": {sandbox("bad", "a", 1, crio("/run/netns/../../etc/x"), "10.0.1.7"), "netnsDir"},
		"a path in /proc": {
			sandbox("bad", "a", 1, crio("/proc/1/ns/net"), "10.0.1.7"), "only in the host's /proc",
		},
		"no address":  {sandbox("bad", "a", 1, crio("/run/netns/x")), "no address yet"},
		"bad address": {sandbox("bad", "a", 1, crio("/run/netns/x"), "10.0.1"), `invalid address "10.0.1"`},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			s := startServer(t)
			s.sandboxes = []*cri.PodSandboxStatusResponse{tc.bad, sandbox("good", "b", 1, crio("/run/netns/y"), "10.0.1.8")}
			got := list(t, s.client(t), selectAll)
			if got[0].Err == nil || !strings.Contains(got[0].Err.Error(), tc.want) || !strings.Contains(got[0].Err.Error(), s.socket) {
				t.Errorf("Err = %v, want %q and the socket", got[0].Err, tc.want)
			}
			if got[0].NetNS != "" || got[0].HostNetwork {
				t.Errorf("the invalid sandbox has a network: %+v", got[0])
			}
			if got[1].Err != nil || got[1].NetNS != "/run/netns/y" {
				t.Errorf("the valid sandbox is %+v", got[1])
			}
		})
	}
}

// With Kata Containers and gVisor the namespace exists, but the pod does not use it. containerd
// reports the runtime type regardless of the handler's name. CRI-O reports only the handler.
func TestOwnStackDetection(t *testing.T) {
	of := func(runtimeType, handler string) *cri.PodSandboxStatusResponse {
		info := strings.ReplaceAll(containerd("/run/netns/x"), "io.containerd.runc.v2", runtimeType)
		if runtimeType == "" {
			info = crio("/run/netns/x")
		}
		s := sandbox("s", "a", 1, info, "10.0.1.7")
		s.Status.RuntimeHandler = handler
		return s
	}
	tests := map[string]struct {
		sandbox *cri.PodSandboxStatusResponse
		want    bool
	}{
		"containerd, runc":                   {of("io.containerd.runc.v2", ""), false},
		"containerd, a handler named kata":   {of("io.containerd.runc.v2", "not-kata"), false},
		"containerd, Kata":                   {of("io.containerd.kata.v2", "vm"), true},
		"containerd, Kata with a hypervisor": {of("io.containerd.kata-qemu.v2", ""), true},
		"containerd, gVisor":                 {of("io.containerd.runsc.v1", "sandboxed"), true},
		"CRI-O, the default":                 {of("", ""), false},
		"CRI-O, crun":                        {of("", "crun"), false},
		"CRI-O, Kata":                        {of("", "kata"), true},
		"CRI-O, gVisor":                      {of("", "gVisor"), true},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			s := startServer(t)
			s.sandboxes = []*cri.PodSandboxStatusResponse{tc.sandbox}
			got := list(t, s.client(t), selectAll)[0]
			if got.OwnStack != tc.want || got.Err != nil || got.NetNS != "/run/netns/x" {
				t.Errorf("the sandbox is %+v, want OwnStack %t", got, tc.want)
			}
		})
	}
}

// The status of a RealServerNode truncates the message to 256 characters.
func TestNetNSDirRemedyFitsInStatus(t *testing.T) {
	const dir = "/run/containerd/io.containerd.grpc.v1.cri/netns"
	s := startServer(t)
	s.sandboxes = []*cri.PodSandboxStatusResponse{sandbox(strings.Repeat("a", 64), "a", 1, containerd(dir+"/cni-1f2e"), "10.0.1.7")}
	err := list(t, s.client(t), selectAll)[0].Err
	if err == nil {
		t.Fatal("the path was accepted")
	}
	text := strings.Replace(err.Error(), s.socket, podnetns.ContainerdSocket, 1)
	if !strings.Contains(text[:min(len(text), 256)], `netnsDir (--netns-dir) to "`+dir+`"`) {
		t.Errorf("the start of %q lacks the remedy", text)
	}
	if got := list(t, s.client(t, func(o *podnetns.Options) { o.NetNS = dir }), selectAll)[0]; got.NetNS != dir+"/cni-1f2e" {
		t.Errorf("with the directory configured, the sandbox is %+v", got)
	}
}

func TestOnlySelectedSandboxesAreQueriedOnce(t *testing.T) {
	s := startServer(t)
	stopped := sandbox("gone", "d", 1, crio("/run/netns/z"), "10.0.1.9")
	stopped.Status.State = cri.PodSandboxState_SANDBOX_NOTREADY
	s.sandboxes = []*cri.PodSandboxStatusResponse{
		sandbox("s1", "a", 1, crio("/run/netns/x"), "10.0.1.7"), sandbox("s2", "b", 1, crio("/run/netns/y"), "10.0.1.8"),
		sandbox("s3", "c", 1, crio("/run/netns/v"), "10.0.1.6"), stopped,
	}
	c := s.client(t)
	selected := func(uid, id string) bool { return uid == "a" || id == "s3" || id == "gone" }
	for range 3 {
		got := list(t, c, selected)
		if len(got) != 4 || got[0].NetNS == "" || got[1].NetNS != "" || got[2].NetNS == "" || got[3].Ready {
			t.Errorf("sandboxes are %+v", got)
		}
	}
	s.with(func() {
		if diff := cmp.Diff(map[string]int{"s1": 1, "s3": 1}, s.queries); diff != "" {
			t.Errorf("queries (-want +got):\n%s", diff)
		}
		s.sandboxes = s.sandboxes[1:]
	})
	// A deleted sandbox leaves the cache, because its ID could be reused.
	list(t, c, selected)
	s.with(func() {
		s.sandboxes = append(s.sandboxes, sandbox("s1", "a", 2, crio("/run/netns/w"), "10.0.1.7"))
	})
	if got := list(t, c, selected); got[0].NetNS != "/run/netns/w" {
		t.Errorf("sandbox is %+v", got[0])
	}
}

func TestNewestPicksNewestReadySandbox(t *testing.T) {
	s := startServer(t)
	dead := sandbox("s3", "a", 9, crio("/run/netns/z"), "10.0.1.9")
	dead.Status.State = cri.PodSandboxState_SANDBOX_NOTREADY
	s.sandboxes = []*cri.PodSandboxStatusResponse{
		sandbox("s1", "a", 1, crio("/run/netns/x"), "10.0.1.7"), dead,
		sandbox("s2", "a", 5, crio("/run/netns/y"), "10.0.1.8"), sandbox("s0", "b", 1, crio("/run/netns/v"), "10.0.1.3"),
	}
	newest := podnetns.Newest(list(t, s.client(t), selectAll))
	if newest["a"].ID != "s2" || newest["b"].ID != "s0" || len(newest) != 2 {
		t.Errorf("Newest() = %+v", newest)
	}
}

func TestSandboxesWithUnsafeIDsAreSkipped(t *testing.T) {
	s := startServer(t)
	for _, id := range []string{"", "..", "a/b", "../../etc", "a\x00b", strings.Repeat("a", 300)} {
		s.sandboxes = append(s.sandboxes, sandbox(id, "a", 1, crio("/run/netns/x"), "10.0.1.7"))
	}
	if got := list(t, s.client(t), selectAll); len(got) > 0 {
		t.Errorf("Sandboxes() = %+v", got)
	}
}

func TestHangingSandboxIsRetriedWithBackoff(t *testing.T) {
	s := startServer(t)
	s.sandboxes = []*cri.PodSandboxStatusResponse{
		sandbox("s1", "a", 1, crio("/run/netns/x"), "10.0.1.7"), sandbox("s2", "b", 1, crio("/run/netns/y"), "10.0.1.8"),
	}
	s.hanging["s1"] = true
	c := s.client(t, func(o *podnetns.Options) { o.Timeout = 3 * time.Second })
	// The other sandbox may need several attempts on a busy host.
	var got []podnetns.Sandbox
	for {
		got = list(t, c, selectAll)
		if got[1].Err == nil {
			break
		}
	}
	if got[0].Err == nil || !strings.Contains(got[0].Err.Error(), "DeadlineExceeded") {
		t.Errorf("the error is %v", got[0].Err)
	}
	var queries int
	s.with(func() { queries = s.queries["s1"] })
	for range 5 {
		list(t, c, selectAll)
	}
	s.with(func() {
		if s.queries["s1"] > queries+1 {
			t.Errorf("%d more queries without a backoff", s.queries["s1"]-queries)
		}
	})
}

func TestErrorNamesOperationAndSocket(t *testing.T) {
	c, err := podnetns.New(podnetns.Options{Sockets: []string{"/nowhere/cri.sock"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close() //nolint:errcheck // There is no connection.
	_, err = c.Sandboxes(t.Context(), selectAll)
	for _, part := range []string{"listing the pod sandboxes", "at /nowhere/cri.sock", "no such file"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("the error is %v, want %q in it", err, part)
		}
	}
	if _, err := podnetns.New(podnetns.Options{Sockets: []string{"cri.sock"}}); err == nil {
		t.Error("a relative socket path was accepted")
	}
}

func TestClientReconnects(t *testing.T) {
	s := startServer(t)
	s.sandboxes = []*cri.PodSandboxStatusResponse{sandbox("s1", "a", 1, crio("/run/netns/x"), "10.0.1.7")}
	c := s.client(t)
	list(t, c, selectAll)
	s.grpc.Stop()
	if _, err := c.Sandboxes(t.Context(), selectAll); err == nil {
		t.Fatal("the call succeeded although the runtime is stopped")
	}
	s.listen(t)
	deadline := time.After(time.Minute)
	for {
		got, err := c.Sandboxes(t.Context(), selectAll)
		if err == nil {
			if len(got) != 1 || got[0].NetNS == "" {
				t.Errorf("Sandboxes() = %+v", got)
			}
			return
		}
		select {
		case <-deadline:
			t.Fatal(err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func TestEventsSignalChanges(t *testing.T) {
	s := startServer(t)
	changes := s.client(t).Changes(t.Context())
	for range 3 {
		s.events <- &cri.ContainerEventResponse{ContainerId: "s1"}
		<-changes
	}
	// The watch restarts after the stream ends.
	<-s.watched
	s.events <- nil
	<-s.watched
	<-changes
	s.events <- &cri.ContainerEventResponse{ContainerId: "s1"}
	<-changes
}

func TestRuntimeWithoutEventsSignalsNothing(t *testing.T) {
	s := startServer(t)
	s.noEvents = true
	changes := s.client(t).Changes(t.Context())
	<-s.watched
	<-s.watched
	select {
	case <-changes:
		t.Error("a change was signaled")
	default:
	}
}

func TestEventsAreNotWatchedOnOldContainerd(t *testing.T) {
	for version, want := range map[string]bool{"1.7.27": false, "v1.6.0": false, "v2.0.0": true, "2.1.4": true} {
		t.Run(version, func(t *testing.T) {
			s := startServer(t)
			s.version = version
			s.client(t).Changes(t.Context())
			select {
			case <-s.watched:
				if !want {
					t.Error("the client watched events")
				}
			case <-time.After(time.Second):
				if want {
					<-s.watched
				}
			}
		})
	}
}
