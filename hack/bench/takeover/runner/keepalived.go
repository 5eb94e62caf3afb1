package main

import (
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// keepalivedConf returns a director's keepalived.conf.
func keepalivedConf(system plan.System, host string) string {
	state, priority := "BACKUP", 253
	if host == network.Director1 {
		state, priority = "MASTER", 254
	}
	version, instance := "2", "    advert_int 1\n    authentication {\n        auth_type PASS\n        auth_pass 1111\n    }\n"
	if system != plan.KeepalivedClassic {
		// Version 3 has no authentication.
		version, instance = "3", "    advert_int 0.1\n"
	}
	sync := ""
	if system == plan.KeepalivedSync {
		// Without a VRRP instance, keepalived runs the daemon in both roles at all times.
		sync = "    lvs_sync_daemon eth0 id 51\n"
	}
	var b strings.Builder
	fmt.Fprintf(&b, `global_defs {
    router_id LVS_DEVEL
    vrrp_version %s
%s}
vrrp_instance VI_1 {
    state %s
    interface eth0
    virtual_router_id 51
    priority %d
%s    virtual_ipaddress {
        %s
    }
}
virtual_server %s 80 {
    delay_loop 6
    lb_algo wrr
    lb_kind DR
    protocol TCP
`, version, sync, state, priority, instance, plan.VIP, plan.VIP)
	for _, server := range plan.RealServers() {
		fmt.Fprintf(&b, `    real_server %s 80 {
        weight %d
        TCP_CHECK {
            connect_timeout 10
            retry 1
            delay_before_retry 3
        }
    }
`, server.IP(), server.Weight)
	}
	b.WriteString("}\n")
	return b.String()
}
