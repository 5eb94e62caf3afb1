package reconciler

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/live"
)

// maxNextHops bounds the addresses that are recorded for one MAC address.
const maxNextHops = 256

// counters keeps the saved hits.Report up to date.
type counters struct {
	file   string
	report hits.Report
}

func (c *counters) restore() error {
	if err := hits.Read(c.file, &c.report); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (c *counters) reset() error {
	c.report = hits.Report{}
	return errors.Join(os.RemoveAll(c.file), os.RemoveAll(filepath.Join(filepath.Dir(c.file), hits.BaselinesName)))
}

func (c *counters) setDevices(devices []int) error {
	if slices.Equal(c.report.Devices, devices) {
		return nil
	}
	c.report.Devices = devices
	return hits.Write(c.file, c.report)
}

// add records new hits, and drops those of services that no longer exist.
func (c *counters) add(ctx context.Context, added map[hits.Path]live.Volume, desired flowcache.Desired) error {
	if len(added)+len(c.report.Entries) == 0 {
		return nil
	}
	nat := map[live.Target]bool{}
	for service := range desired.Services {
		nat[service.Target()] = service.NAT
	}
	byPath := map[hits.Path]live.Volume{}
	for path, volume := range added {
		path.Scheduled = path.Scheduled || nat[path.Target]
		byPath[path] = byPath[path].Plus(volume)
	}
	changed := c.report.Add(byPath, time.Now())
	count := len(c.report.Entries)
	c.report.Entries = slices.DeleteFunc(c.report.Entries, func(e hits.Entry) bool {
		_, exists := nat[e.Target]
		return !exists
	})
	if !changed && count == len(c.report.Entries) {
		return nil
	}
	owners, err := neighbors(ctx)
	var own []netip.Addr
	for _, prefix := range desired.Addresses {
		own = append(own, prefix.Addr())
	}
	for i := range c.report.Entries {
		switch e := &c.report.Entries[i]; {
		case e.MAC != "":
			e.NextHops = union(e.NextHops, owners[e.MAC])
		case e.Scheduled && e.Server.IsValid() && !nat[e.Target]:
			e.NextHops = own
		}
	}
	return errors.Join(err, hits.Write(c.file, c.report))
}

// union keeps earlier addresses, because the kernel forgets a neighbor that is idle or down.
func union(known, found []netip.Addr) []netip.Addr {
	for _, addr := range found {
		if len(known) < maxNextHops && !slices.Contains(known, addr) {
			known = append(known, addr)
		}
	}
	return known
}
