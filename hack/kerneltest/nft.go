package main

import (
	"context"
	"os"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// protocolNames lets nft print and parse the names of protocols.
const protocolNames = "/etc/protocols"

// debianFiles returns the files that a guest needs to run BusyBox, nft and kmod, as a map from its paths to this host's.
func debianFiles(ctx context.Context) (map[string]string, error) {
	const nft, kmod = "/usr/sbin/nft", "/bin/kmod"
	dir, err := cache.Default()
	if err != nil {
		return nil, err
	}
	needs := []machine.Need{{File: nft, Package: "nftables"}, {File: kmod, Package: "kmod"}, {File: protocolNames, Package: "netbase"}}
	userland, err := machine.GuestUserland(ctx, dir, os.Stderr, needs...)
	if err != nil {
		return nil, err
	}
	names := []string{protocolNames, "/bin/busybox"}
	for _, program := range []string{nft, kmod} {
		libraries, err := userland.Libraries(ctx, program)
		if err != nil {
			return nil, err
		}
		names = append(append(names, program), libraries...)
	}
	files := map[string]string{}
	for _, name := range names {
		files[name] = userland.Path(name)
	}
	return files, nil
}
