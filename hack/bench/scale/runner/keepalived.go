package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// The opening lines of a health check in keepalived.conf.
const (
	tcpCheck  = "TCP_CHECK {"
	httpCheck = "HTTP_GET {\nurl {\npath /\nstatus_code 200-299\n}"
)

// startKeepalived returns the step that times keepalived from its start until its table is complete.
func startKeepalived(check string, intervalSeconds int) step {
	return func(ctx context.Context, count int) (any, error) {
		command, err := programs.KeepalivedCommand(network.Director1, keepalivedConf(count, check, intervalSeconds))
		if err != nil {
			return nil, err
		}
		return timeTable(ctx, count, network.Director1, command)
	}
}

// keepalivedConf returns the equivalent of the VirtualServers. A VRRP advertisement holds few
// addresses, so all VIPs but the first are excluded from it, as keepalived's manual recommends.
func keepalivedConf(count int, check string, intervalSeconds int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `global_defs {
    router_id LVS_DEVEL
}
vrrp_instance VI_1 {
    state BACKUP
    interface eth0
    virtual_router_id 51
    priority 254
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
`, plan.VIP(i), plan.Port, intervalSeconds)
		for _, server := range plan.ServersOf(i) {
			fmt.Fprintf(&b, `    real_server %s %d {
        weight 1
        %s
            connect_timeout 5
            retry 1
            delay_before_retry 1
        }
    }
`, server, plan.Port, check)
		}
		b.WriteString("}\n")
	}
	return b.String()
}
