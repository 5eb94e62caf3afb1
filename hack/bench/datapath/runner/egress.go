package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const masqueradeRules = `table inet plugin { chain out {
	type nat hook postrouting priority srcnat
	ip saddr ` + plan.Pods4 + ` masquerade
	ip6 saddr ` + plan.Pods6 + ` masquerade
}; }`

// measureEgress sets up a path, and samples the connections from its pod and from two other hosts to plan.Server.
func measureEgress(ctx context.Context, rounds int, path plan.Path) (samples []plan.Sample, err error) {
	if err := up(ctx, 1, []plan.Path{path}); err != nil {
		return nil, err
	}
	var routes []string
	for _, f := range plan.Families() {
		routes = append(routes, fmt.Sprintf("route add %s via %s", plan.VIP(path.VIP, f), plan.Address(path.Via, f)))
	}
	err = errors.Join(joinCluster(ctx), loadRules(ctx, masqueradeRules), network.Batch(ctx, "ip", routes, "-n", plan.Server.Name))
	if err := errors.Join(err, excludeRuntime()); err != nil {
		return nil, err
	}
	for _, workload := range slices.Repeat(plan.EgressWorkloads(), rounds) {
		for _, host := range []string{plan.Client.Name, plan.PodOf(plan.ProxyWorker), path.Server} {
			for _, f := range plan.Families() {
				measured, err := sampleFrom(host, workload, f)
				if err != nil {
					return nil, fmt.Errorf("%s over %s from %s: %w", workload, f, host, err)
				}
				samples = append(samples, measured)
			}
		}
	}
	return samples, nil
}

func sampleFrom(host string, workload plan.Workload, f plan.Family) (plan.Sample, error) {
	result := plan.Sample{Workload: workload, Family: f}
	address := socketAddress(plan.Address(plan.Server, f), plan.Port)
	e, err := listenAt(plan.Server.Name, address, address, workload)
	defer e.close()
	if err != nil {
		return result, err
	}
	names := map[netip.Addr]string{
		plan.Address(plan.Client, f): plan.Direct().Name, plan.Address(plan.ProxyWorker, f): plan.WithoutAgent,
		plan.Address(plan.Worker, f): plan.Masqueraded, plan.VIP(plan.PodVIP, f): plan.FromVIP,
	}
	operation := map[plan.Workload]func() error{
		plan.Datagram: e.datagram, plan.Reply: e.reply, plan.Exchange: e.exchange, plan.Connection: e.connection,
	}[workload]
	err = network.Do(host, func() error {
		source, err := e.establish()
		if err != nil {
			return err
		}
		if workload == plan.Connection {
			closeAll(&e.client, &e.server)
		}
		result.Path = names[addressOf(source)]
		result.Instructions, err = medianCost(operation, operations)
		return err
	})
	return result, err
}

func (e *endpoints) reply() error { return transfer(e.listener, e.client) }

// establish connects both sides, and returns the client's address as the server sees it.
func (e *endpoints) establish() (source unix.Sockaddr, err error) {
	if err := e.connect(); err != nil {
		return nil, err
	}
	if e.kind == unix.SOCK_STREAM {
		return unix.Getpeername(e.server)
	}
	message := []byte{0}
	if _, err := unix.Write(e.client, message); err != nil {
		return nil, err
	}
	if _, source, err = unix.Recvfrom(e.listener, message, 0); err != nil {
		return nil, err
	}
	return source, cmp.Or(unix.Connect(e.listener, source), e.reply())
}

func addressOf(socket unix.Sockaddr) netip.Addr {
	if v4, ok := socket.(*unix.SockaddrInet4); ok {
		return netip.AddrFrom4(v4.Addr)
	}
	return netip.AddrFrom16(socket.(*unix.SockaddrInet6).Addr)
}
