package main

import (
	"context"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// protocolNames lets nft print and parse the names of protocols.
const protocolNames = "/etc/protocols"

// debianFiles returns the files that a guest needs to run BusyBox and nft, as a map from its paths to this host's.
func debianFiles(ctx context.Context) (map[string]string, error) {
	const nft = "/usr/sbin/nft"
	dir, err := cache.Default()
	if err != nil {
		return nil, err
	}
	needs := []machine.Need{{File: nft, Package: "nftables"}, {File: protocolNames, Package: "netbase"}}
	userland, err := machine.GuestUserland(ctx, dir, os.Stderr, needs...)
	if err != nil {
		return nil, err
	}
	libraries, err := userland.Libraries(ctx, nft)
	files := map[string]string{}
	for _, file := range append(libraries, nft, protocolNames, "/bin/busybox") {
		files[file] = userland.Path(file)
	}
	return files, err
}
