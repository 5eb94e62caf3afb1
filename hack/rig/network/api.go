package network

import (
	"context"
)

// ImpairAPI applies options of tc-netem, such as "delay 2s", to the IP packets that nodes send to the
// API server. It outlasts a power cut, and replaces an earlier call. No nodes end the impairment.
func ImpairAPI(ctx context.Context, netem string, nodes ...Host) error {
	const device = " dev " + uplink
	commands := []string{"qdisc replace" + device + " root handle 9: pfifo"}
	if len(nodes) > 0 {
		commands = append(commands, "qdisc replace"+device+" root handle 1: prio bands 4", "qdisc add"+device+" parent 1:4 netem "+netem)
	}
	for _, node := range nodes {
		commands = append(commands, "filter add"+device+" parent 1: protocol ip u32 match ip src "+node.ManagementIP()+" flowid 1:4")
	}
	return Batch(ctx, "tc", commands)
}
