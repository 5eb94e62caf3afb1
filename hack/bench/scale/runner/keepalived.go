package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage/hosts"
)

// check is how the block of a check begins in keepalived.conf, and the seconds between two tries.
type check struct {
	begins  string
	seconds int
}

const (
	tcpCheck     = "TCP_CHECK {"
	httpCheck    = "HTTP_GET {\nurl {\npath /\nstatus_code 200-299\n}"
	usualSeconds = 10
)

// keepalivedChecking returns the step that starts keepalived for the benchmark of health checks.
func keepalivedChecking(begins string) func(context.Context, int) (any, error) {
	return func(ctx context.Context, count int) (any, error) {
		return keepalivedOn(ctx, plan.Director1, count, check{begins, plan.CheckSeconds})
	}
}

// keepalivedFromNothing times keepalived from its start to the last entry in the kernel,
// with the same table and checks.
func keepalivedFromNothing(ctx context.Context, count int) (any, error) {
	return keepalivedOn(ctx, plan.Director1, count, check{tcpCheck, usualSeconds})
}

// keepalivedSecond does the same on the other director, which is a backup.
func keepalivedSecond(ctx context.Context, count int) (any, error) {
	return keepalivedOn(ctx, plan.Director2, count, check{tcpCheck, usualSeconds})
}

func keepalivedOn(ctx context.Context, host string, count int, by check) (any, error) {
	if err := configureKeepalived(host, count, by); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := startKeepalived(host); err != nil {
		return nil, err
	}
	whole, err := awaitTable(ctx, host, count)
	if err != nil {
		return nil, err
	}
	return plan.Took{Seconds: whole.Sub(began).Seconds()}, nil
}

// keepalivedMemory adds up what keepalived's processes have.
func keepalivedMemory(context.Context, int) (any, error) {
	pids, err := hosts.Residents(plan.Director1)
	if err != nil {
		return nil, err
	}
	var sum plan.Memory
	for _, pid := range pids {
		one, err := memoryOf(pid)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		sum.Resident, sum.Peak = sum.Resident+one.Resident, sum.Peak+one.Peak
	}
	return sum, nil
}

func startKeepalived(host string) error {
	words, err := os.ReadFile(plan.KeepalivedFile)
	if err != nil {
		return fmt.Errorf("looking for keepalived: %w", err)
	}
	file := func(name string) string { return filepath.Join(plan.RunDir, host+"."+name) }
	_, err = hosts.Start(host, logOf(host), append(strings.Fields(string(words)),
		"--dont-fork", "--no-syslog", "--log-console", "--use-file", file("conf"),
		"--pid", file("keepalived.pid"), "--vrrp_pid", file("vrrp.pid"), "--checkers_pid", file("checkers.pid")))
	return err
}

// configureKeepalived writes a host's keepalived.conf. Only the first VIPs fit into an
// advertisement; the others are excluded from it, as keepalived's manual says.
func configureKeepalived(host string, count int, by check) error {
	var b strings.Builder
	fmt.Fprintf(&b, `global_defs {
    router_id LVS_DEVEL
}
vrrp_instance VI_1 {
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority 100
    advert_int 1
    virtual_ipaddress {
        %s
    }
    virtual_ipaddress_excluded {
`, plan.VIP(0))
	for i := 1; i < count; i++ {
		fmt.Fprintf(&b, "        %s\n", plan.VIP(i))
	}
	b.WriteString("    }\n}\n")
	for i := range count {
		fmt.Fprintf(&b, `virtual_server %s %d {
    delay_loop %d
    lb_algo wrr
    lb_kind DR
    protocol TCP
`, plan.VIP(i), plan.Port, by.seconds)
		for _, server := range plan.ServersOf(i) {
			fmt.Fprintf(&b, `    real_server %s %d {
        weight 1
        %s
            connect_timeout 5
            retry 1
            delay_before_retry 1
        }
    }
`, server, plan.Port, by.begins)
		}
		b.WriteString("}\n")
	}
	if err := os.WriteFile(filepath.Join(plan.RunDir, host+".conf"), []byte(b.String()), 0o600); err != nil {
		return fmt.Errorf("configuring keepalived: %w", err)
	}
	return nil
}
