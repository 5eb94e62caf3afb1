//go:build rig

package rig

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const standbysSeries = "lvs_director_standbys"

// awaitSyncAlert waits until the number of directors for which LVSConnectionsNotSynced is pending is as given.
func awaitSyncAlert(t *testing.T, want int) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		alerts := rigtest.Query(t, `ALERTS{alertname="LVSConnectionsNotSynced"}`, "node")
		entries := rigtest.Query(t, `{__name__=~"lvs_director_sync_.*entries"}`, "__name__", "node")
		if len(alerts) != want || len(entries) != 3 {
			return fmt.Errorf("the alerts are %v with %v, want %d", alerts, entries, want)
		}
		t.Log(entries)
		return nil
	})
}

func TestTooFewSyncPorts(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, quickSync)}
	active := p.addDirectorNode(t, network.Director(1))
	rigtest.Sh(t, active.Name, "ipvsadm -L; sysctl -w net.ipv4.vs.sync_ports=8")
	active.Director.Start(t)
	p.Serve(t, rigtest.Web("web", webVIP, withUDP))
	standby := p.AddDirector(t)
	p.AwaitCandidates(t)
	condition := standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonTooFewSyncPorts)
	wantMentions(t, condition, active.Name, "sync_ports=8", "with 1")
	active.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	rigtest.StartPrometheus(t, active.Director, standby.Director)
	to := netip.MustParseAddrPort(rigtest.HTTP(webVIP))
	p.wantStableRoles(t, func() {
		flood(t, unix.IPPROTO_UDP, to, 200)
		time.Sleep(syncDelay)
		awaitSyncAlert(t, 1)

		// The sysctl does not affect running daemons, not even one that restarts beside the other.
		rigtest.Sh(t, standby.Name, "sysctl -w net.ipv4.vs.sync_ports=8; ipvsadm --stop-daemon master")
		awaitSyncGroup(t, standby, syncGroup4)
		standby.Director.Replace(t)
		p.AwaitCandidates(t)
		time.Sleep(syncDelay)
		if ports := standby.DirectorStatus(t).SyncPorts; ports != 1 {
			t.Errorf("the standby reports %d ports, want 1", ports)
		}
	})
	_, fix, _ := strings.Cut(condition.Message, "run: ")
	rigtest.Sh(t, standby.Name, fix)
	p.awaitSynced(t)
	flood(t, unix.IPPROTO_UDP, to, 200)
	awaitSyncAlert(t, 0)
	p.stillHolds(t, active)
}

func TestSyncAndStandbyAlerts(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, quickSync)}
	active := p.AddDirector(t)
	p.Serve(t, rigtest.Web("web", webVIP))
	standby := p.AddDirector(t)
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	rigtest.StartPrometheus(t, active.Director, standby.Director)
	t.Run("short connections and a SYN flood raise no alert", func(t *testing.T) {
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 10})
		for second := range 20 {
			sendPackets(t, network.Client, netip.MustParseAddrPort(rigtest.HTTP(webVIP)), 50, func(client int) []byte {
				return firstPacket(unix.IPPROTO_TCP, 50*second+client, netip.MustParseAddrPort(rigtest.HTTP(webVIP)))
			})
			time.Sleep(time.Second)
		}
		awaitSyncAlert(t, 0)
		if expected := sumOf(active.Director.Metrics(t), "lvs_director_sync_expected_entries"); expected < 100 {
			t.Errorf("only %d entries are expected, which is too few for the alert", expected)
		}
		wantNoFailures(t, stop())
	})
	t.Run("a standby without a carrier is none", func(t *testing.T) {
		active.Director.AwaitMetric(t, time.Minute, standbysSeries, 1)
		heal := standby.Cut(t, network.Cable)
		active.Director.AwaitMetric(t, time.Minute, standbysSeries, 0)
		heal()
		active.Director.AwaitMetric(t, time.Minute, standbysSeries, 1)
	})
	t.Run("a dead standby whose Node is still Ready is none", func(t *testing.T) {
		standby.PowerOff(t)
		rigtest.Eventually(t, time.Minute, func() error {
			if alerts := rigtest.Query(t, `ALERTS{alertname="LVSNoStandby"}`, "node"); len(alerts) != 1 || alerts[active.Name] != 1 {
				return fmt.Errorf("LVSNoStandby is pending for %v, want %s", alerts, active)
			}
			return nil
		})
	})
}
