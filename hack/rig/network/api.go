package network

import (
	"context"
	"errors"
	"os"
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

const refusalRules = `table ip api-refusal {
	chain output { type filter hook output priority 0; ip daddr ` + ControlPlane + ` tcp dport 6443 tcp flags syn reject with tcp reset; }
}`

// refusalMarker exists while new hosts need refusalRules.
const refusalMarker = "/run/rig/api-refused"

// RefuseAPI resets new connections of all hosts to the API server, until AcceptAPI. The relay to a stopped API
// server would accept and then close them, which clients handle differently.
func RefuseAPI(ctx context.Context) error {
	return errors.Join(os.WriteFile(refusalMarker, nil, 0o644), nftOnNodes(ctx, refusalRules))
}

// AcceptAPI undoes RefuseAPI.
func AcceptAPI(ctx context.Context) error {
	return errors.Join(os.Remove(refusalMarker), nftOnNodes(ctx, "add table ip api-refusal; delete table ip api-refusal"))
}

// inheritRefusal applies an earlier RefuseAPI to a new host.
func inheritRefusal(ctx context.Context, host Host) error {
	_, err := os.Stat(refusalMarker)
	if errors.Is(err, os.ErrNotExist) || host.Management == "" {
		return nil
	}
	_, err = Run(ctx, host.Name, refusalRules, "nft", "-f", "-")
	return err
}

func nftOnNodes(ctx context.Context, script string) error {
	hosts, errs := os.ReadDir(namespaceDir)
	for _, host := range hosts {
		management, err := ports(host.Name(), managementPort)
		if len(management) > 0 {
			_, err = Run(ctx, host.Name(), script, "nft", "-f", "-")
		}
		errs = errors.Join(errs, err)
	}
	return errs
}
