package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"github.com/moby/ipvs"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	tableTimeout      = 20 * time.Minute
	tablePollInterval = 20 * time.Millisecond
	// sampleSize is the number of random virtual servers that determine the completion time. Directors
	// program batches of up to 500, and the sample almost always includes one of the last batch.
	sampleSize = 100
)

// restoreTable times "ipvsadm -R" on a host without a director.
func restoreTable(ctx context.Context, count int) (any, error) {
	if _, err := network.Run(ctx, plan.Scratch, "", "ipvsadm", "-C"); err != nil {
		return nil, err
	}
	table := plan.Table(count)
	began := time.Now()
	// The startup time of a director includes "ip netns exec", so the baseline includes it too.
	if _, err := network.Run(ctx, "", table, "ip", "netns", "exec", plan.Scratch, "ipvsadm", "-R"); err != nil {
		return nil, err
	}
	duration := time.Since(began)
	// The table would cost CPU time for as long as it exists.
	defer func() { _, _ = network.Run(context.WithoutCancel(ctx), plan.Scratch, "", "ipvsadm", "-C") }()
	if missing, err := countIncomplete(plan.Scratch, count); err != nil || missing > 0 {
		return nil, errors.Join(fmt.Errorf("ipvsadm -R did not create %d of %d virtual servers", missing, count), err)
	}
	return duration.Seconds(), nil
}

// countIncomplete counts the virtual servers that lack a real server in a host's kernel.
func countIncomplete(host string, count int) (int, error) {
	handle, err := openTable(host)
	if err != nil {
		return 0, err
	}
	defer handle.Close()
	missing := 0
	for i := range count {
		complete, err := isComplete(handle, i)
		if err != nil {
			return 0, err
		}
		if !complete {
			missing++
		}
	}
	return missing, nil
}

// awaitTable returns the time at which a host's IPVS table became complete. Polling the whole table
// would slow the director down, so it waits for a random sample first and then verifies the rest. An
// entry that is present when it is first verified counts as complete with the sample.
func awaitTable(ctx context.Context, host string, count int) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, tableTimeout)
	defer cancel()
	handle, err := openTable(host)
	if err != nil {
		return time.Time{}, err
	}
	defer handle.Close()
	last := time.Now()
	for checked, i := range rand.Perm(count) {
		for {
			complete, err := isComplete(handle, i)
			if err != nil {
				return time.Time{}, err
			}
			if complete {
				break
			}
			if err := waiting.For(ctx, tablePollInterval); err != nil {
				return time.Time{}, fmt.Errorf("waiting for the table of %s: %s is missing, after %d others: %w", host, plan.Name(i), checked, err)
			}
			last = time.Now()
		}
		if checked < sampleSize {
			last = time.Now()
		}
	}
	return last, nil
}

func openTable(host string) (*ipvs.Handle, error) {
	handle, err := ipvs.New(network.Path(host))
	if err != nil {
		return nil, fmt.Errorf("opening the IPVS table of %s: %w", host, err)
	}
	return handle, nil
}

func isComplete(handle *ipvs.Handle, number int) (bool, error) {
	destinations, err := destinationsOf(handle, number)
	return len(destinations) >= plan.ServersPerVIP, err
}

// destinationsOf returns the real servers of a virtual server that have a positive weight. A missing
// virtual server has none.
func destinationsOf(handle *ipvs.Handle, number int) ([]*ipvs.Destination, error) {
	service := &ipvs.Service{
		Address: net.IP(plan.VIP(number).AsSlice()), Port: plan.Port, Protocol: unix.IPPROTO_TCP, AddressFamily: unix.AF_INET,
	}
	all, err := handle.GetDestinations(service)
	if err != nil && !errors.Is(err, unix.ESRCH) && !errors.Is(err, unix.ENOENT) {
		return nil, fmt.Errorf("listing IPVS destinations: %w", err)
	}
	var active []*ipvs.Destination
	for _, destination := range all {
		if destination.Weight > 0 {
			active = append(active, destination)
		}
	}
	return active, nil
}
