// Package faults tests how the code that changes the kernel handles a failed request. It uses the
// host's kernel, and changes only network namespaces of its own. Start with Sweep.
package faults

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// concurrentRuns exceeds the number of CPUs, because a run mostly waits for RCU grace periods.
const concurrentRuns = 4

// A run gives its thread a namespace and a filter, so that thread must end with it. The main thread never ends.
func init() { runtime.LockOSThread() }

var everyRequest = flag.Bool("every-request", false, "also fail the requests in the middle of a loop")

// Scenario prepares a new Node, and returns the operation under test. Both run on threads in the
// node's namespace. Other goroutines are outside it, and their requests never fail.
type Scenario func(*Node) (operation func() error)

// Sweep runs a scenario once for each request of its operation, and fails that request with ENOMEM.
// The operation must return that error, or else reach the state of an undisturbed run. After an error,
// one more call must reach that state. Of the requests with equal stack traces, only the first and
// the last fail.
func Sweep(t *testing.T, scenario Scenario) {
	t.Helper()
	requirePrivileges(t)
	// This run fills the caches of the process, such as the results of feature probes.
	run(t, "first", func(n *Node) { n.Must(scenario(n)()) })
	var want, traces []string
	run(t, "undisturbed", func(n *Node) { want, traces = n.record(scenario(n)) })
	if t.Failed() {
		return
	}
	var runs sync.WaitGroup
	slots := make(chan struct{}, concurrentRuns)
	for i, trace := range traces {
		repeats := slices.Contains(traces[:i], trace) && slices.Contains(traces[i+1:], trace)
		if repeats && !*everyRequest {
			continue
		}
		slots <- struct{}{}
		runs.Go(func() {
			defer func() { <-slots }()
			run(t, fmt.Sprintf("request %d", i+1), func(n *Node) { n.checkFailure(i+1, scenario(n), want) })
		})
	}
	runs.Wait()
}

// record returns the state after an undisturbed operation, and the stack trace of each request.
func (n *Node) record(operation func() error) (state, traces []string) {
	before := n.state()
	var mu sync.Mutex
	n.Must(n.intercept(operation, func(trace func() string) bool {
		mu.Lock()
		defer mu.Unlock()
		traces = append(traces, trace())
		return false
	}))
	mu.Lock()
	defer mu.Unlock()
	state = n.state()
	if slices.Equal(before, state) || len(traces) == 0 {
		n.T.Fatal("the operation changes nothing, or makes no request")
	}
	return state, traces
}

// SweepAndUndo calls Sweep for an operation, and for a second one that undoes it.
func SweepAndUndo(t *testing.T, scenario func(*Node) (do, undo func() error)) {
	t.Helper()
	t.Run("do", func(t *testing.T) {
		Sweep(t, func(n *Node) func() error {
			do, _ := scenario(n)
			return do
		})
	})
	t.Run("undo", func(t *testing.T) {
		Sweep(t, func(n *Node) func() error {
			do, undo := scenario(n)
			n.Must(do())
			return undo
		})
	})
}

func (n *Node) checkFailure(number int, operation func() error, want []string) {
	failed := make(chan string, 1)
	count := 0
	err := n.intercept(operation, func(trace func() string) bool {
		count++
		if count == number {
			failed <- trace()
		}
		return count == number
	})
	request := "no function" // The number of requests can depend on the order of a map.
	if len(failed) > 0 {
		request = <-failed
	}
	isCaller := func(function string) bool { return strings.Contains(request, function+":") }
	bestEffort := slices.ContainsFunc(n.BestEffort, isCaller)
	if err == nil && bestEffort {
		return
	}
	// The libraries do not wrap every error.
	if err != nil && !bestEffort && !strings.Contains(err.Error(), unix.ENOMEM.Error()) {
		n.T.Errorf("a request of %s failed, but the error names another cause: %v", request, err)
	}
	outcome := "the operation reported success"
	if err != nil {
		outcome = fmt.Sprintf("the operation was retried after %q", err)
		if err := operation(); err != nil {
			n.T.Fatalf("a request of %s failed, and %s: %v", request, outcome, err)
		}
	}
	if diff := cmp.Diff(want, n.state()); diff != "" {
		n.T.Errorf("a request of %s failed, and %s (-undisturbed +got):\n%s", request, outcome, diff)
	}
}

func requirePrivileges(t *testing.T) {
	t.Helper()
	const needed = 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		t.Fatal(err)
	}
	if sets[0].Effective&needed != needed {
		t.Skip("the test needs CAP_SYS_ADMIN and CAP_NET_ADMIN")
	}
}

// Node is the network namespace of one run.
type Node struct {
	T *testing.T
	// FD is the namespace's file descriptor, for code that starts goroutines.
	FD int
	// StateDir is empty at first. Its files are part of the state.
	StateDir string
	// Observe, if set, returns further state that Sweep must compare.
	Observe func() any
	// BestEffort names functions, such as "nft.HasChain", that ignore a failed request by design.
	BestEffort []string
}

// run calls test in a subtest with a new Node.
func run(t *testing.T, name string, test func(*Node)) {
	t.Run(name, func(t *testing.T) {
		runtime.LockOSThread()
		n := &Node{T: t, StateDir: t.TempDir()}
		n.Must(unix.Unshare(unix.CLONE_NEWNET))
		namespace, err := os.Open("/proc/thread-self/ns/net")
		n.Must(err)
		t.Cleanup(func() { n.Must(namespace.Close()) })
		n.FD = int(namespace.Fd())
		n.Must(netlink.LinkSetUp(n.Link("lo")))
		test(n)
	})
}

// Must ends the run if there is an error.
func (n *Node) Must(err error) {
	n.T.Helper()
	if err != nil {
		n.T.Fatal(err)
	}
}

// Link finds an interface.
func (n *Node) Link(name string) netlink.Link {
	n.T.Helper()
	link, err := netlink.LinkByName(name)
	n.Must(err)
	return link
}

// AddLink adds an Ethernet interface that is up, and has carrier and these addresses.
func (n *Node) AddLink(name string, prefixes ...string) {
	n.T.Helper()
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	n.Must(netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: name + "-peer"}))
	n.Must(netlink.LinkSetUp(n.Link(name + "-peer")))
	n.Must(netlink.LinkSetUp(n.Link(name)))
	for _, prefix := range prefixes {
		address, err := netlink.ParseAddr(prefix)
		n.Must(err)
		address.Flags |= unix.IFA_F_NODAD
		n.Must(netlink.AddrAdd(n.Link(name), address))
	}
}

// SetSysctl writes a setting below /proc/sys/net.
func (n *Node) SetSysctl(name, value string) {
	n.T.Helper()
	n.Must(os.WriteFile("/proc/sys/net/"+name, []byte(value), 0o600))
}
