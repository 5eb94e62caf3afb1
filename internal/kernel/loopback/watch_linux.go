package loopback

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Watch sends the state of lo immediately, after each change of it, and within drift.PollInterval of
// a change of the ARP settings of "all". The channel is closed when ctx ends or the subscription fails.
func (r *RealServer) Watch(ctx context.Context) (<-chan netdev.Link, error) {
	var settings openSettings
	err := r.ns.Run(ctx, func() error { return settings.open(r.sysctls.Root) })
	var links <-chan netdev.Link
	if err == nil {
		links, err = r.links.WatchLink(ctx, loopback)
	}
	if err != nil {
		settings.close()
		return nil, err
	}
	changes := make(chan netdev.Link, 1)
	go func() {
		defer close(changes)
		defer settings.close()
		settings.follow(links, changes)
	}()
	return changes, nil
}

// openSettings stay open, because a file belongs to the namespace in which it was opened. A poll then
// needs no thread in each pod's namespace.
type openSettings struct{ ignore, announce *os.File }

func (s *openSettings) open(root string) (err error) {
	s.ignore, err = os.Open(filepath.Join(root, sysctl.ConfPath("all", sysctl.ARPIgnore)))
	if err == nil {
		s.announce, err = os.Open(filepath.Join(root, sysctl.ConfPath("all", sysctl.ARPAnnounce)))
	}
	return err
}

func (s *openSettings) close() {
	_ = s.ignore.Close()
	_ = s.announce.Close()
}

// silent reports whether the host keeps the addresses of lo out of ARP.
func (s *openSettings) silent() bool {
	var ignore, announce [1]byte
	_, _ = s.ignore.ReadAt(ignore[:], 0)
	_, _ = s.announce.ReadAt(announce[:], 0)
	// Each of the values 1, 2 and 8 of arp_ignore has that effect: see arpSilent in package sysctl.
	return bytes.ContainsAny(ignore[:], "128") && announce[0] == '2'
}

func (s *openSettings) follow(links <-chan netdev.Link, changes chan netdev.Link) {
	var last netdev.Link
	for {
		select {
		case link, open := <-links:
			if !open {
				return
			}
			last = link
		case <-time.After(wakeup.NextTick(drift.PollInterval)):
			// The kernel sends no notification when these settings change, so they are polled. If they are wrong, the
			// last state of lo is sent again, which makes the receiver check the host.
			if s.silent() {
				continue
			}
		}
		select {
		case <-changes: // Replace the unreceived state.
		default:
		}
		changes <- last
	}
}
