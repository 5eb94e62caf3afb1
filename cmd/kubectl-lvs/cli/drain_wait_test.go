package cli

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// closeConnections gives the pod of node-1 some connections, of which one closes after each reading.
func (c *fakeCluster) closeConnections(count uint32, onListing func()) {
	traffic := &telemetry.Traffic{Active: count + 1}
	c.ports["realserver-node-1"][0].Servers[0].Traffic = traffic
	c.beforeAnswer = func(pod, path string) {
		if path == telemetry.ConnectionsPath {
			onListing()
		} else if pod == "realserver-node-1" && traffic.Active > 0 {
			traffic.Active--
		}
	}
}

func TestDrainEndsDuringTheListingOfALargeTable(t *testing.T) {
	t.Parallel()
	c := new(fakeCluster).start(t, 2)
	c.closeConnections(1, func() { <-t.Context().Done() })
	began := time.Now()
	c.run(t, 0, "drain node/node-1 --wait")
	if took := time.Since(began); took > 7*time.Second {
		t.Errorf("the last connection closed after a second, but the drain took %s", took)
	}
}

func TestDrainNamesAnOlderDirectorOnlyOnce(t *testing.T) {
	t.Parallel()
	c := (&fakeCluster{answers: map[[2]string]any{{"director-lb-1", telemetry.ConnectionsPath}: nil}}).start(t, 2)
	c.closeConnections(100, func() {})
	_, messages := c.run(t, 1, "drain node/node-1 --wait --timeout 1s")
	if strings.Count(messages, "older version") > 1 || strings.Contains(messages, "--idle") {
		t.Errorf("want at most one warning, and no advice that these directors cannot follow:\n%s", messages)
	}
}

func TestDrainDiscardsAListingThatALaterPollContradicts(t *testing.T) {
	t.Parallel()
	c := answering(telemetry.ConnectionsPath, listed(400), listed(400)).start(t, 2)
	c.ports["realserver-node-1"][0].Servers[0].Traffic = &telemetry.Traffic{Active: 1}
	port := &c.ports["director-lb-1"][0]
	port.Servers = slices.Clone(port.Servers)
	var isListing atomic.Bool
	polls, release := 0, make(chan struct{})
	c.beforeAnswer = func(pod, path string) {
		if path == telemetry.ConnectionsPath {
			isListing.Store(true)
			select {
			case <-release:
			case <-t.Context().Done():
			}
		} else if pod == "director-lb-1" && isListing.Load() {
			port.Servers[3].Weight = 1 // Someone has enabled the pod again.
			if polls++; polls == 2 {
				close(release)
			}
		}
	}
	c.wantRun(t, 1, "drain node/node-1 --wait --idle 5m --timeout 3s", "(?s)Waiting for the directors.*Timed out")
}

// An agent's conntrack entry outlasts the IPVS timeout, and also a takeover without connection sync.
func TestDrainDoesNotClaimThatAnUnlistedConnectionIsSilent(t *testing.T) {
	t.Parallel()
	c := answering(telemetry.ConnectionsPath, listed(), listed()).start(t, 2)
	c.ports["realserver-node-1"][0].Servers[0].Traffic = &telemetry.Traffic{Active: 1}
	c.wantRun(t, 0, "drain node/node-1 --wait --idle 5m --timeout 0s", "silent for at least 5m0s or are no longer known to the directors")
}

func TestDrainReportsAFailedPoll(t *testing.T) {
	t.Parallel()
	// The command reads the directors before it makes the change, so the next list belongs to the first poll.
	var hasRead atomic.Bool
	c := &fakeCluster{beforeAnswer: func(_, _ string) { hasRead.Store(true) }}
	c.intercept = func(w http.ResponseWriter, resource, _ string) bool {
		return resource == "virtualservers" && hasRead.Load() && failWith(w, "etcd has no leader")
	}
	c.start(t, 2).wantRun(t, 2, "drain node/node-1 --wait --timeout 0s --request-timeout 1m", "(?s)node-1 drained\n.*error: .*etcd has no leader")
}

func TestDrainNamesConnectionsOncePerMessageAndWhenItIgnoresThem(t *testing.T) {
	var messages strings.Builder
	w := &waiter{session: &session{stderr: &messages}, options: &drainOptions{idle: 5 * time.Minute}}
	for _, step := range []struct {
		name, progress    string
		silent, wantNamed bool
	}{
		{"the first listing", "Connections left: 2", false, true},
		{"the same message", "Connections left: 2", false, false},
		{"a new message", "Connections left: 1", false, true},
		{"the same message, now silent", "Connections left: 1", true, true},
	} {
		messages.Reset()
		w.show(&listing{Connections: listed(400), progress: step.progress, silent: step.silent})
		if named := strings.Contains(messages.String(), "198.51.100.7:1024"); named != step.wantNamed {
			t.Errorf("%s: the connection is named = %t, want %t:\n%s", step.name, named, step.wantNamed, &messages)
		}
	}
}
