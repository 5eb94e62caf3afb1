package simulation

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

// A new process takes between one and two times startTime to reach its main function. That shifts its timers
// against those of the schedule.
const startTime = 100 * time.Millisecond

// Node is the node of a director. Its network and its process may be disturbed concurrently, but each by one goroutine.
type Node struct {
	*lan.Host
	pool    *Pool
	kernel  atomic.Pointer[nodeKernel]
	process atomic.Pointer[process]
	object  nodeObjects
	// pod counts the director's pods. A container that restarts keeps its pod.
	pod      int
	stateDir string
	random   *rand.Rand

	mu         sync.Mutex
	partitions []Partition
	gateway    Gateway
}

func (n *Node) boot() {
	k := newKernel(n)
	n.kernel.Store(k)
	n.SetIngress(k.rules.ingress)
	n.stateDir = n.pool.t.TempDir()
}

// Start starts the director's process.
func (n *Node) Start() {
	time.Sleep(startTime + time.Duration(n.random.Int64N(int64(startTime))))
	n.pool.Logf("%s starts", n)
	n.process.Store(startProcess(n, fmt.Sprintf("%s-pod%d", n.Name, n.pod), n.stateDir))
}

// Kill ends the process as SIGKILL does.
func (n *Node) Kill() {
	n.pool.Logf("%s is killed", n)
	p := n.process.Load()
	p.sockets.Exit()
	// The process still writes a last checkpoint, which the next one must not find.
	abandoned := n.stateDir
	n.stateDir = n.pool.t.TempDir()
	if err := copyFiles(n.stateDir, abandoned); err != nil {
		n.pool.t.Errorf("copying the state directory of %s: %v", n, err)
	}
	p.terminate()
}

// Stop deletes the director's pod, and waits until its process has ended.
func (n *Node) Stop() {
	n.pool.Logf("%s terminates", n)
	p := n.process.Load()
	n.pool.api.editObjects(func() { n.object.podReady = false })
	p.terminate()
	p.running.Wait()
	p.sockets.Exit()
	n.pod++
}

// Crash kills the process and starts it again.
func (n *Node) Crash() {
	n.Kill()
	n.Start()
}

// Replace replaces the director's pod.
func (n *Node) Replace() {
	n.Stop()
	n.Start()
}

// Pause stops the process as SIGSTOP does.
func (n *Node) Pause() (resume func()) {
	p := n.process.Load()
	p.sockets.Pause()
	return p.sockets.Resume
}

// PowerOff cuts the node's power. After boot, it has an empty kernel and state directory, and no process until Start.
func (n *Node) PowerOff() (boot func()) {
	n.pool.Logf("%s loses power", n)
	powerOn := n.Host.PowerOff()
	p := n.process.Load()
	p.sockets.Exit()
	p.terminate()
	return func() {
		n.pool.Logf("%s boots", n)
		n.boot()
		powerOn()
	}
}

// Rerank edits the properties of the Node that rank its director.
func (n *Node) Rerank(change func(*peers.Rank)) {
	n.pool.api.editObjects(func() { change(&n.object.rank) })
}

// Cordon sets whether the node is cordoned.
func (n *Node) Cordon(cordoned bool) { n.Rerank(func(r *peers.Rank) { r.Cordoned = cordoned }) }

// MarkNotReady does what Kubernetes does when a kubelet has been silent for its grace period.
func (n *Node) MarkNotReady() (undo func()) {
	n.pool.api.editObjects(func() { n.object.notReady = true })
	return func() { n.pool.api.editObjects(func() { n.object.notReady = false }) }
}

// SetGateway changes the node's default route. A running director gets no notification.
func (n *Node) SetGateway(gateway Gateway) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gateway = gateway
}

func (n *Node) nextHop() netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return map[Gateway]netip.Addr{RouterGateway: n.pool.Router.Addr, ObsoleteGateway: hostAddr(254)}[n.gateway]
}

// Announces reports whether the process runs and announces the VIP.
func (n *Node) Announces() bool {
	p := n.process.Load()
	return p != nil && p.sockets.Runs() && p.director.Role(0).Leader && p.director.Announces(VIP)
}

// Ready reports whether the process passes its readiness probe.
func (n *Node) Ready() bool {
	p := n.process.Load()
	return p.sockets.Runs() && p.director.Ready() == nil
}

// GossipMembers returns how many other directors are alive for this one.
func (n *Node) GossipMembers() int {
	if g := n.process.Load().gossip.Load(); g != nil {
		return g.View().AliveCount()
	}
	return 0
}

// Status returns the status of the Director in the API server.
func (n *Node) Status() v1alpha1.DirectorStatus {
	n.pool.api.mu.Lock()
	defer n.pool.api.mu.Unlock()
	if n.object.director == nil {
		return v1alpha1.DirectorStatus{}
	}
	return n.object.director.Status
}

func (n *Node) reports(condition string) bool {
	return meta.IsStatusConditionTrue(n.Status().Conditions, condition)
}

// reaches reports whether the node and the owner of an address can exchange packets.
func (n *Node) reaches(addr netip.Addr) bool {
	segment := n.pool.LAN
	return slices.ContainsFunc(segment.Hosts(), func(h *lan.Host) bool {
		return h.Addr == addr && segment.Passes(n.Host, h, lan.Other) && segment.Passes(h, n.Host, lan.Other)
	})
}

// copyFiles tolerates a temporary file that is renamed meanwhile, by trying again.
func copyFiles(to, from string) error {
	for {
		err := os.CopyFS(to, os.DirFS(from))
		if !os.IsNotExist(err) {
			return err
		}
		if err := os.RemoveAll(to); err != nil {
			return err
		}
	}
}
