package capture

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// pilotDuration is that of a first sample, which measures the traffic. The rates of IPVS would
	// lag behind a flood, and omit the packets that the guard drops.
	pilotDuration = 100 * time.Millisecond
	// samplesPerSecond is a third of what a reader takes, which leaves room for bursts.
	samplesPerSecond = 2000
	// maxSamples is what a reader takes during telemetry.SampleDuration. It bounds the memory.
	maxSamples = batchSize * int(telemetry.SampleDuration/readInterval)
)

// Clients estimates the busiest clients in the network namespace of the calling thread. It ignores the packets from other
// directors. Its sockets exist only during the call.
func Clients(ctx context.Context, selection telemetry.Selection, directors []ethernet.MAC) (telemetry.Clients, error) {
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return telemetry.Clients{}, fmt.Errorf("listing the interfaces: %w", err)
	}
	all := sampling{Selection: selection, directors: directors, repeating: repeating(links)}
	attempts := all
	attempts.onlyAttempts = true
	samplers := []*sampler{{sampling: all}, {sampling: attempts}}
	for _, duration := range []time.Duration{pilotDuration, telemetry.SampleDuration} {
		if err := sampleFor(ctx, duration, samplers); err != nil {
			return telemetry.Clients{}, err
		}
	}
	return estimate(&samplers[0].sampled, &samplers[1].sampled), nil
}

// sampler takes samples with one socket, each at a rate that suits the traffic of the one before.
type sampler struct {
	sampling
	sampled
	reader *reader
	oneIn  uint32
	opened time.Time
}

func sampleFor(ctx context.Context, duration time.Duration, samplers []*sampler) (err error) {
	for _, s := range samplers {
		s.oneIn = 1 + uint32(s.rate/samplesPerSecond)
		s.sampled = sampled{sources: map[netip.Addr]telemetry.Volume{}}
		// The reader must not reach its limit, because it would then close the socket that has the statistics.
		if s.reader, err = open(s.filter(s.oneIn), maxSamples+1, func(f frame, _ time.Time) { s.add(f) }); err != nil {
			return err
		}
		defer s.reader.close()
		s.opened = time.Now()
	}
	for end := time.Now().Add(duration); time.Now().Before(end); {
		if !wakeup.Sleep(ctx, readInterval) {
			return ctx.Err()
		}
		for _, s := range samplers {
			s.reader.read()
		}
	}
	for _, s := range samplers {
		passed, err := s.reader.tap.Passed()
		if err != nil {
			return err
		}
		s.rate = float64(passed) * float64(s.oneIn) / time.Since(s.opened).Seconds()
	}
	return nil
}

// repeating returns the members of bonds and bridges, and the interface by which IPVS reaches this node's pods. It omits the
// many bridge ports of pods, on which a frame for the bridge counts as one for another host.
func repeating(links []netlink.Link) (indexes []int) {
	byIndex := map[int]netlink.Link{}
	for _, link := range links {
		byIndex[link.Attrs().Index] = link
	}
	for _, link := range links {
		attrs, master := link.Attrs(), byIndex[link.Attrs().MasterIndex]
		isMember := master != nil && master.Type() != "vrf" && (link.Type() != "veth" || slices.Equal(attrs.HardwareAddr, master.Attrs().HardwareAddr))
		if isMember || attrs.Name == netstate.OwnPodsEnd {
			indexes = append(indexes, attrs.Index)
		}
	}
	return indexes
}
