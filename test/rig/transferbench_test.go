//go:build rig

package rig

import (
	"flag"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire/syncwiretest"
)

var transferSizes = flag.String("transfer-entries", "10000", "the comma-separated, rising table `sizes` of TestTransferCost")

const idleConnections = 1000

// TestRollingReboot logs a row of make bench-transfer. Each director in turn loses power, starting with the active one.
func TestRollingReboot(t *testing.T) {
	rigtest.Long(t)
	t.Run("ours", func(t *testing.T) {
		p := pool{rigtest.New(t)}
		for range 3 {
			p.AddDirector(t)
		}
		p.Serve(t, rigtest.Web("web", webVIP))
		p.AwaitCandidates(t)
		p.awaitSynced(t)
		held := p.Hold(t, rigtest.HTTP(webVIP), idleConnections)
		time.Sleep(syncDelay)
		first := slices.Index(p.Directors, p.Holder(t, 0))
		for i := range p.Directors {
			node := p.Directors[(first+i)%len(p.Directors)]
			node.PowerOff(t)
			time.Sleep(leaseDuration + takeoverBound)
			p.powerOn(t, node)
		}
		if lost := logLosses(t, held); lost > 0 {
			t.Errorf("%d idle connections are lost", lost)
		}
	})
	t.Run("keepalived", func(t *testing.T) {
		r := rigtest.New(t)
		for _, server := range []string{network.RS1, network.RS2} {
			rigtest.AddVIP(t, server, webVIP)
		}
		hosts := []network.Host{network.Director(1), network.Director(2)}
		for i, host := range hosts {
			bootKeepalived(t, host, 254-i)
		}
		held := r.Hold(t, rigtest.HTTP(webVIP), idleConnections)
		time.Sleep(syncDelay)
		for i, host := range hosts {
			rigtest.Must(t, network.PowerOff(t.Context(), host.Name))
			time.Sleep(leaseDuration + takeoverBound)
			// The control: the pair survives its first takeover.
			if entries := rigtest.Sh(t, hosts[1-i].Name, "grep -c ESTABLISHED /proc/net/ip_vs_conn || true"); i == 0 && strings.TrimSpace(entries) != fmt.Sprint(idleConnections) {
				t.Fatalf("the backup has synced %s connections, want %d", entries, idleConnections)
			}
			bootKeepalived(t, host, 254-i)
		}
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(webVIP), 10))
		logLosses(t, held)
	})
}

func logLosses(t *testing.T, held *load.Held) int {
	lost := len(held.Probe(rigtest.SlowResponse))
	t.Logf("%d of %d idle connections are lost", lost, idleConnections)
	return lost
}

// bootKeepalived starts a director with both sync daemons and the sync settings of our directors. It does not preempt,
// and gets as much time as a cold director.
func bootKeepalived(t *testing.T, host network.Host, priority int) {
	rigtest.Must(t, network.Add(t.Context(), host))
	rigtest.Sh(t, host.Name, "modprobe ip_vs; cd /proc/sys/net/ipv4/vs; echo 0 0 > sync_threshold; echo 10 > sync_refresh_period")
	runKeepalived(t, host.Name, writeKeepalivedConf(t, fmt.Sprintf(`global_defs {
  vrrp_version 3
  lvs_sync_daemon eth0 id 51
}
vrrp_instance web {
  state BACKUP
  nopreempt
  interface eth0
  virtual_router_id 51
  priority %d
  advert_int 0.1
  virtual_ipaddress {
    %[2]s
  }
}
virtual_server %[2]s 80 {
  lb_algo wrr
  lb_kind DR
  protocol TCP
  real_server %s 80 {
  }
  real_server %s 80 {
  }
}
`, priority, webVIP, rigtest.RS1IP, rigtest.RS2IP)))
	time.Sleep(30 * time.Second)
}

// TestTransferCost logs the other figures of make bench-transfer.
func TestTransferCost(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) { spec.ConnectionSync.SyncID = new(int32(knownSyncID)) })}
	p.AddDirector(t)
	p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	active, standby := p.roles(t)
	t.Log(rigtest.Sh(t, active.Name, "uname -r; head -1 /proc/net/ip_vs"))
	have := 0
	for text := range strings.SplitSeq(*transferSizes, ",") {
		size, err := strconv.Atoi(text)
		rigtest.Must(t, err)
		fillTable(t, standby, have, size)
		have = size
		standby.PowerOff(t)
		time.Sleep(10 * time.Second)
		idleCPU := cpuDuring(t, active, func() { time.Sleep(10 * time.Second) })

		var took time.Duration
		transitions := active.Transitions(t)
		cpu := cpuDuring(t, active, func() {
			took = timed(func() {
				standby.PowerOn(t)
				standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonCold)
				standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
			})
		})
		cpu -= time.Duration(idleCPU.Seconds() / 10 * float64(took))
		listing := timed(func() { rigtest.Sh(t, active.Name, "cat /proc/net/ip_vs_conn_sync > /dev/null") })
		t.Logf("%d entries: complete %s after the boot; the sender's CPU time is %s, and one listing by cat takes %s", size, took, cpu.Round(10*time.Millisecond), listing)
		if got := strings.TrimSpace(rigtest.Sh(t, standby.Name, "awk '/-> [0-9A-F]/ {n += $5} END {print n}' /proc/net/ip_vs")); got != text {
			t.Errorf("the standby has bound %s connections, want %d", got, size)
		}
		if after := active.Transitions(t); !maps.Equal(after, transitions) || standby.Announces(t) {
			t.Errorf("the transfer has changed the roles: %v, then %v", transitions, after)
		}
	}
}

// fillTable gives a director's peers established connections, as its kernel would.
func fillTable(t *testing.T, from *rigtest.Node, first, end int) {
	var conn net.Conn
	rigtest.Must(t, network.Do(from.Name, func() (err error) {
		conn, err = net.DialUDP("udp4", &net.UDPAddr{IP: net.ParseIP(from.IP())}, &net.UDPAddr{IP: net.ParseIP(syncGroup4), Port: 8848})
		return err
	}))
	defer func() { _ = conn.Close() }()
	const perMessage = 25
	for client := first; client < end; time.Sleep(perMessage * time.Second / syncwire.RecordsPerSecond) {
		var m syncwire.Message
		for ; len(m.Records) < perMessage && client < end; client++ {
			r := syncwiretest.Established(client, rigtest.HTTP(webVIP), rigtest.RS1IP)
			r.Timeout = time.Hour
			m.Records = append(m.Records, r)
		}
		_, err := conn.Write(m.Encode(knownSyncID))
		rigtest.Must(t, err)
	}
}

// cpuDuring returns the CPU time that a director's process takes during some work, in and outside the kernel.
func cpuDuring(t *testing.T, node *rigtest.Node, work func()) time.Duration {
	read := func() time.Duration {
		process, err := procfs.NewProc(node.Director.PID())
		rigtest.Must(t, err)
		stat, err := process.Stat()
		rigtest.Must(t, err)
		return time.Duration(stat.CPUTime() * float64(time.Second))
	}
	before := read()
	work()
	return read() - before
}
