package main

import (
	"context"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// protocolNames lets nft print and parse the names of protocols.
const protocolNames = "/etc/protocols"

// nftFiles installs the nft command if it is missing, and returns the files that a guest needs to run it.
func nftFiles(ctx context.Context) ([]string, error) {
	err := machine.Install(ctx, os.Stderr, machine.Need{File: "nft", Package: "nftables"}, machine.Need{File: protocolNames, Package: "netbase"})
	if err != nil {
		return nil, err
	}
	program, err := machine.Program("nft")
	if err != nil {
		return nil, err
	}
	libraries, err := machine.Libraries(ctx, program)
	return append(libraries, program, protocolNames), err
}
