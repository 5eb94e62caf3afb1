package pods_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/agent/pods"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/kernel/loopback"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
)

// step is one event of a random history. Action determines which fields are used.
type step struct {
	Action  string
	Pod     int // 0 to 2 have their own namespaces; 3 uses the host network
	Desired [4][]int
	Wait    time.Duration
}

var historyVIPs = []netip.Addr{vip1, vip2, vip6}

func histories() *rapid.Generator[[]step] {
	vips := rapid.SliceOfNDistinct(rapid.IntRange(0, 2), 0, 3, rapid.ID)
	one := rapid.Custom(func(t *rapid.T) step {
		s := step{
			Action: rapid.SampledFrom([]string{
				"set desired", "set desired", "set desired", "clear desired", "new sandbox", "kill", "not ready", "ready", "break", "heal", "down", "up",
				"lose a VIP", "lose a sysctl", "restart",
			}).Draw(t, "what"),
			Pod:  rapid.IntRange(0, 3).Draw(t, "pod"),
			Wait: time.Duration(rapid.IntRange(2, 400).Draw(t, "tenths")) * time.Second / 10,
		}
		for i := range s.Desired {
			s.Desired[i] = vips.Draw(t, "vips")
		}
		return s
	})
	return rapid.SliceOfN(one, 1, 25)
}

// model is a node together with its expected state.
type model struct {
	*node
	t            *testing.T
	agent        *process
	sandboxCount int
	lastSeen     [4]map[netip.Addr]time.Time // when each VIP was last desired
	now          [4][]netip.Addr             // the currently desired VIPs
	faults       []string
}

func (m *model) fault(format string, args ...any) {
	m.faults = append(m.faults, fmt.Sprintf(format, args...))
}

func podName(i int) string { return string(rune('a' + i)) }

// live returns a pod's sandbox. The caller holds the lock.
func (m *model) live(i int) *podnetns.Sandbox {
	for j := range m.sandboxes {
		if m.sandboxes[j].PodUID == podName(i) {
			return &m.sandboxes[j]
		}
	}
	return nil
}

// owners returns the pods that use a namespace.
func (m *model) owners(netns string) []int {
	if netns == "" {
		return []int{3}
	}
	for i := range 3 {
		if s := m.live(i); s != nil && s.NetNS == netns {
			return []int{i}
		}
	}
	return nil
}

// lastDesired returns when a VIP was last desired in a namespace. The caller holds the lock.
func (m *model) lastDesired(netns string, vip netip.Addr) time.Time {
	var last time.Time
	for _, i := range m.owners(netns) {
		if slices.Contains(m.now[i], vip) {
			return time.Now()
		}
		if at := m.lastSeen[i][vip]; at.After(last) {
			last = at
		}
	}
	return last
}

func (m *model) setDesired(s step) {
	var list []podstate.Pod
	m.with(func() {
		for i, vips := range s.Desired {
			for _, vip := range m.now[i] {
				m.lastSeen[i][vip] = time.Now()
			}
			m.now[i] = nil
			for _, v := range vips {
				m.now[i] = append(m.now[i], historyVIPs[v])
			}
			if len(vips) > 0 {
				p := pod(podName(i), m.now[i]...)
				p.HostNetwork = i == 3
				list = append(list, p)
			}
		}
	})
	m.agent.SetDesired(list)
}

func (m *model) apply(s step) {
	switch s.Action {
	case "set desired":
		m.setDesired(s)
	case "clear desired":
		m.setDesired(step{})
	case "restart":
		m.agent.stop()
		m.agent = m.start(m.t)
		// The new agent receives the desired state after a delay.
		after(time.Second)
		again := step{}
		for i := range again.Desired {
			for _, vip := range m.now[i] {
				again.Desired[i] = append(again.Desired[i], slices.Index(historyVIPs, vip))
			}
		}
		m.setDesired(again)
	case "new sandbox", "kill":
		if s.Pod == 3 {
			return
		}
		var old string
		m.with(func() {
			if sb := m.live(s.Pod); sb != nil {
				old = sb.ID
			}
		})
		m.kill(old)
		if s.Action == "new sandbox" {
			m.sandboxCount++
			m.run(fmt.Sprintf("s%d", m.sandboxCount), podName(s.Pod), podIP1)
		}
		m.events.Notify()
	default:
		m.with(func() { m.inject(s) })
		m.events.Notify()
	}
}

// inject applies a fault or a recovery. The caller holds the lock.
func (m *model) inject(s step) {
	sb := m.live(s.Pod)
	switch s.Action {
	case "down":
		m.down = errors.New("connection refused")
	case "up":
		m.down = nil
	}
	if sb == nil {
		return
	}
	ns := m.namespaces[sb.NetNS]
	switch s.Action {
	case "not ready", "ready":
		if s.Pod != 3 {
			sb.Ready = s.Action == "ready"
		}
	case "break", "heal":
		ns.broken = s.Action == "break"
	case "lose a VIP":
		ns.lo = nil
		ns.notify()
	case "lose a sysctl":
		ns.settings[loopback.Setting{Link: "all", Name: sysctl.ARPIgnore}.Path()] = 0
	}
}

// checkReports compares the reports with the namespaces.
func (m *model) checkReports(when string) {
	reports, err := m.agent.Reports()
	m.with(func() {
		for _, r := range reports {
			i := int(r.UID[0] - 'a')
			sb := m.live(i)
			if sb == nil || sb.ID != r.Sandbox {
				if err == nil && len(r.VIPs) > 0 {
					m.fault("%s: %v are reported for the deleted sandbox %s", when, r.VIPs, r.Sandbox)
				}
				continue
			}
			for _, vip := range r.VIPs {
				if !slices.Contains(m.namespaces[sb.NetNS].lo, vip) {
					m.fault("%s: %s is reported for pod %s but is not on lo", when, vip, r.UID)
				}
			}
			if r.Complete != (r.Problem == "") {
				m.fault("%s: %+v", when, r)
			}
		}
	})
}

// checkRemoval verifies that a VIP may be removed now. It cannot check other VIPs, which may be
// removed concurrently.
func (m *model) checkRemoval(netns string, vip netip.Addr) {
	reports, _ := m.agent.Reports()
	m.with(func() {
		owners := m.owners(netns)
		if len(owners) > 0 && time.Since(m.lastDesired(netns, vip)) < linger {
			m.fault("%s was removed from %q too early", vip, netns)
		}
		for _, r := range reports {
			i := int(r.UID[0] - 'a')
			if slices.Contains(owners, i) && m.live(i).ID == r.Sandbox && slices.Contains(r.VIPs, vip) {
				m.fault("%s is reported for pod %s during its removal", vip, r.UID)
			}
		}
	})
}

func (m *model) replay(history []step) {
	for i, s := range history {
		m.apply(s)
		// Each wait exceeds the pause between repairs.
		after(s.Wait)
		m.checkReports(fmt.Sprintf("step %d, %s", i, s.Action))
	}
	// Finally, clear all faults and the desired state.
	m.with(func() {
		m.down = nil
		for i := range m.sandboxes {
			m.sandboxes[i].Ready = true
		}
		for _, ns := range m.namespaces {
			ns.broken = false
		}
	})
	m.events.Notify()
	m.setDesired(step{})
	after(time.Minute + pods.AdoptedLinger)
	m.checkReports("in the end")
	m.with(func() {
		for path, ns := range m.namespaces {
			if !ns.pristine() {
				m.fault("in the end %q has %v on lo and %v", path, ns.lo, ns.settings)
			}
			if ns.open != 0 {
				m.fault("in the end %q is open", path)
			}
		}
	})
	for i := range m.sandboxCount {
		if id := fmt.Sprintf("s%d", i+1); m.hasState(id) {
			m.fault("the state of %s remains", id)
		}
	}
	if m.hasState("") {
		m.fault("the state of the node remains")
	}
}

// For any history, a pod gets only desired VIPs and keeps each for its linger time, reports list
// only VIPs that exist, and every change is finally undone.
func TestRandomHistoriesKeepInvariants(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		history := histories().Draw(rt, "history")
		var faults []string
		synctest.Test(t, func(t *testing.T) {
			m := &model{node: newNode(t), t: t}
			for i := range m.lastSeen {
				m.lastSeen[i] = map[netip.Addr]time.Time{}
			}
			m.runOnHost("h", podName(3))
			m.beforeAdd = func(netns string, vip netip.Addr) {
				// SetDesired can take as long as the pause between two lists.
				if time.Since(m.lastDesired(netns, vip)) > 200*time.Millisecond && len(m.owners(netns)) > 0 {
					m.fault("%s was added to %q but is not desired", vip, netns)
				}
			}
			m.onRemoval(m.checkRemoval)
			m.agent = m.start(t)
			synctest.Wait()
			m.replay(history)
			m.agent.stop()
			faults = m.faults
		})
		if len(faults) > 0 {
			rt.Fatalf("%d faults: %s", len(faults), faults[0])
		}
	})
}
