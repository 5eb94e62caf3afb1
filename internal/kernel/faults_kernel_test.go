//go:build kernel

package kernel_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	libipvs "github.com/moby/ipvs"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The requests of moby/ipvs run on other goroutines, which faults.Sweep cannot reach. The tests of package ipvs fail those.

func openNode(n *faults.Node, stateDir string) *kernel.Client {
	c, err := kernel.New(netns.Options{StateDir: stateDir, Timeout: timeout})
	n.Must(err)
	n.T.Cleanup(func() { n.Must(c.Close()) })
	return c
}

func sortedLines(n *faults.Node, path string) []string {
	content, err := os.ReadFile(path)
	n.Must(err)
	return slices.Sorted(strings.Lines(string(content)))
}

func TestFailedRequestsOfBatches(t *testing.T) {
	state := kerneltest.Parse(t, `
service TCP 192.0.2.100:80 wrr
destination TCP 192.0.2.100:80 192.0.2.21:80 DR weight 1
destination TCP 192.0.2.100:80 192.0.2.22:80 DR weight 2
`)
	faults.SweepAndUndo(t, func(n *faults.Node) (add, remove func() error) {
		c := openNode(n, n.StateDir)
		n.Observe = func() any { return sortedLines(n, "/proc/thread-self/net/ip_vs") }
		change := func(from, to netstate.State) func() error {
			return func() error { return errors.Join(c.ApplyAll(t.Context(), netstate.Diff(from, to))...) }
		}
		return change(netstate.New(), state), change(state, netstate.New())
	})
}

func TestFailedRequestsOfSyncDaemons(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (start, stop func() error) {
		n.AddLink("eth0", director4+"/24")
		// The record has the daemons' start times, so its file differs between runs.
		dir := n.T.TempDir()
		c := openNode(n, dir)
		n.Observe = func() any {
			record, err := undo.New(dir, undo.Director).Read()
			n.Must(err)
			// Each daemon has one UDP socket.
			state := []any{len(sortedLines(n, "/proc/thread-self/net/udp")), len(record.Daemons), record.Settings}
			for _, name := range []string{"sync_threshold", "sync_refresh_period", "sync_retries"} {
				state = append(state, sortedLines(n, "/proc/sys/net/ipv4/vs/"+name))
			}
			return state
		}
		syncOn := func(link string) func() error {
			return func() error {
				_, err := c.Syncer.SyncConnections(t.Context(), ipvs.Sync{SyncDaemon: ipvs.SyncDaemon{Interface: link, ID: 1}})
				if link != "" {
					// Stopping a daemon whose thread has not run yet yields EINTR, for which netlink sends no reply.
					time.Sleep(100 * time.Millisecond)
				}
				return err
			}
		}
		return syncOn("eth0"), syncOn("")
	})
}

func TestFailedRequestsOfTimeouts(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (set, restore func() error) {
		table := openNode(n, n.StateDir).IPVS()
		handle, err := libipvs.New("")
		n.Must(err)
		n.T.Cleanup(handle.Close)
		n.Observe = func() any {
			config, err := handle.GetConfig()
			n.Must(err)
			return *config
		}
		return func() error { return table.SetTimeouts(t.Context(), netstate.Timeouts{TCP: time.Hour}) },
			func() error { return table.RestoreTimeouts(t.Context()) }
	})
}

func TestFailedRequestsOfTheDummyDevice(t *testing.T) {
	faults.SweepAndUndo(t, func(n *faults.Node) (add, remove func() error) {
		links := openNode(n, n.StateDir).Links
		return func() error { return links.EnsureDummy(true) }, func() error { return links.Delete(netstate.DummyLink) }
	})
}
