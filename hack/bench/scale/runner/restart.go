package main

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// clientRate is the number of new connections per second. A rate of 50 would take most of the
	// emulated CPU time from the director.
	clientRate = 10
	// clientVIPs is the number of VIPs that the client connects to in turn.
	clientVIPs = 100
	// settleTime extends the measurement until each health check has run again.
	settleTime = 12 * time.Second
)

// restart restarts a director that has a full table, as replacing its pod does, under client load.
func restart(ctx context.Context, count int) (any, error) {
	pid, err := findProcess(network.Director1, programs.Director)
	if err != nil {
		return nil, err
	}
	loading, cancel := context.WithCancel(ctx)
	defer cancel()
	summarize, err := startLoad(loading, count)
	if err != nil {
		return nil, err
	}
	writesSince, err := countWrites()
	if err != nil {
		return nil, err
	}
	if err := terminate(ctx, pid); err != nil {
		return nil, err
	}
	if _, err := network.Start(network.Director1, network.Director1, programs.DirectorCommand(network.Director1)...); err != nil {
		return nil, err
	}
	if err := awaitVIPs(ctx, network.Director1, count); err != nil {
		return nil, err
	}
	if err := waiting.For(ctx, settleTime); err != nil {
		return nil, err
	}
	cancel()
	sum := summarize()
	writes, err := writesSince()
	return plan.Restart{Requests: sum.Requests, Failed: sum.Failed, Errors: sum.Errors, Writes: writes}, err
}

// startLoad opens connections until ctx is canceled. The returned function waits for the last one.
func startLoad(ctx context.Context, count int) (summarize func() load.Summary, err error) {
	var turn atomic.Int64
	vips := min(clientVIPs, count)
	options := load.Options{
		Address: plan.VIP(0).String(), Network: "tcp", Rate: clientRate,
		Dial: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
			vip := plan.VIP(int(turn.Add(1)) % vips * (count / vips))
			return network.Dial(network.Client)(ctx, protocol, netip.AddrPortFrom(vip, plan.Port).String())
		},
	}
	// One request per VIP fills the client's neighbor table.
	warmup := load.SerialClient{Address: options.Address, Network: options.Network, Dial: options.Dial, Timeout: changeTimeout}
	if sum := warmup.Send(ctx, vips); sum.Failed > 0 {
		return nil, fmt.Errorf("%d of %d VIPs do not answer: %v", sum.Failed, sum.Requests, sum.Errors)
	}
	began := time.Now()
	recorder, wait := load.Start(ctx, options)
	return func() load.Summary {
		wait()
		return load.Summarize(recorder.Results(began, time.Now()))
	}, nil
}
