package robustness

import (
	"time"
)

// Tampering is a change that another program makes to what the operator has set up.
type Tampering struct {
	Hosts []string
	// Program must undo the change.
	Program string
	// Script makes the change.
	Script string
	// Silent means that the kernel sends no notification.
	Silent bool
	// Rules means that nftables rules are missing until the repair.
	Rules bool
}

// bound is the time allowed for the repair.
func (t Tampering) bound() time.Duration {
	if t.Silent {
		return silentBound
	}
	return observableBound
}

// Tamperings lists the changes by name.
var Tamperings = map[string]Tampering{
	"delete-dummy":       {Hosts: Directors, Program: Director, Script: "ip link del dummy-lvs"},
	"dummy-down":         {Hosts: Directors, Program: Director, Script: "ip link set dummy-lvs up && ip link set dummy-lvs down"},
	"flush-vips":         {Hosts: Directors, Program: Director, Script: "ip address flush dev dummy-lvs"},
	"delete-local-route": {Hosts: Directors, Program: Director, Script: "ip route del table local 203.0.113.10"},
	"delete-veth":        {Hosts: Directors, Program: Director, Script: "ip link del veth-lvs0"},
	"delete-node-route":  {Hosts: Directors, Program: Director, Script: "ip route del 240.168.11.31 || ip route del 250.99.0.31"},
	"strict-rp-filter":   {Hosts: Directors, Program: Director, Script: "echo 1 >/proc/sys/net/ipv4/conf/veth-lvs1/rp_filter"},
	"flush-ipvs":         {Hosts: Directors, Program: Director, Script: "ipvsadm -C"},
	"flush-ruleset":      {Hosts: Directors, Program: Director, Script: "nft flush ruleset", Rules: true},
	"flush-guard-set":    {Hosts: Directors, Program: Director, Script: "nft flush set inet lvs-operator services4", Rules: true},
	"reset-arp-ignore":   {Hosts: Directors, Program: Director, Script: "echo 0 >/proc/sys/net/ipv4/conf/eth0/arp_ignore", Silent: true},
	"stop-sync":          {Hosts: Directors, Program: Director, Script: "ipvsadm --stop-daemon backup", Silent: true},
	"add-destination":    {Hosts: Directors, Program: Director, Script: "ipvsadm -a -u 192.168.11.201:80 -r 192.168.11.99 -g -w 9", Silent: true},
	"delete-pod-table":   {Hosts: PodNodes, Program: Agent, Script: "nft delete table inet lvs-operator-pods", Rules: true},
	"flush-pod-chain":    {Hosts: PodNodes, Program: Agent, Script: "nft flush chain inet lvs-operator-pods deliver", Rules: true},
	"delete-counters":    {Hosts: PodNodes, Program: Agent, Script: "nft delete table ip lvs-operator-traffic"},
	"delete-host-vip":    {Hosts: DRHosts, Program: HostProgram, Script: "ip address del 192.168.11.201/32 dev lo"},
	"reset-host-arp":     {Hosts: DRHosts, Program: HostProgram, Script: "echo 0 >/proc/sys/net/ipv4/conf/all/arp_ignore", Silent: true},
}
