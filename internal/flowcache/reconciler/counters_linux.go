package reconciler

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/flowcache"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// maxNextHops bounds the addresses that are recorded for one MAC address.
const maxNextHops = 256

// counters keeps the saved hits.Report up to date.
type counters struct {
	file   string
	report hits.Report
	// nat has the Service.NAT of each existing service.
	nat map[telemetry.Target]bool
	// loopMAC is the address of netstate.OwnPodsEnd, if the node has it.
	loopMAC string
	// unsaved means that the file may differ from report.
	unsaved bool
}

// save writes the file if it is outdated. The cache works without the file, so callers only log an error.
func (c *counters) save() error {
	if !c.unsaved {
		return nil
	}
	err := hits.Write(c.file, c.report)
	c.unsaved = err != nil
	return err
}

func (c *counters) restore() error {
	if err := hits.Read(c.file, &c.report); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// setServices drops the hits of all other services.
func (c *counters) setServices(services map[flowcache.Service]bool) error {
	c.nat = map[telemetry.Target]bool{}
	for service := range services {
		c.nat[service.Target()] = service.NAT
	}
	count := len(c.report.Entries)
	c.report.Entries = slices.DeleteFunc(c.report.Entries, func(e hits.Entry) bool {
		_, exists := c.nat[e.Target]
		return !exists
	})
	c.unsaved = c.unsaved || count != len(c.report.Entries)
	return c.save()
}

func (c *counters) remove() error {
	c.report, c.unsaved = hits.Report{}, false
	return errors.Join(hits.Remove(c.file), hits.Remove(filepath.Join(filepath.Dir(c.file), hits.BaselinesName)))
}

func (c *counters) setDevices(devices []int) error {
	c.unsaved = c.unsaved || !slices.Equal(c.report.Devices, devices)
	c.report.Devices = devices
	return c.save()
}

// add records new hits. Its cost does not depend on the number of services. addresses are the node's own.
func (c *counters) add(ctx context.Context, added map[hits.Path]telemetry.Volume, addresses []netip.Prefix) error {
	byPath := map[hits.Path]telemetry.Volume{}
	for path, volume := range added {
		if nat, exists := c.nat[path.Target]; exists {
			path.Scheduled = path.Scheduled || nat
			byPath[path] = byPath[path].Plus(volume)
		}
	}
	if !c.report.Add(byPath, time.Now()) {
		return nil
	}
	owners, err := neighbors(ctx)
	var own []netip.Addr
	for _, prefix := range addresses {
		own = append(own, prefix.Addr())
	}
	for i := range c.report.Entries {
		switch e := &c.report.Entries[i]; {
		case e.MAC == c.loopMAC && e.MAC != "", e.Scheduled && e.Server.IsValid() && !c.nat[e.Target]:
			e.NextHops = own
		case e.MAC != "":
			e.NextHops = union(e.NextHops, owners[e.MAC])
		}
	}
	c.unsaved = true
	return errors.Join(err, c.save())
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
