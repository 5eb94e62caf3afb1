package rig

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/overlay"
)

// buildPrograms returns Config.Files together with the programs that the Config names.
func buildPrograms(ctx context.Context, tools *toolchain.Toolchain, config Config) (files map[string]string, err error) {
	files = map[string]string{}
	buildCommand := build
	if config.Native {
		buildCommand = BuildNative
	}
	for _, command := range config.Commands {
		if files[command], err = buildCommand(ctx, tools, config.Product, "./cmd/"+command); err != nil {
			return nil, err
		}
	}
	for _, pkg := range config.Tools {
		if files[path.Base(pkg)], err = build(ctx, tools, tools.Root, pkg); err != nil {
			return nil, err
		}
	}
	maps.Copy(files, config.Files)
	return files, nil
}

// build builds a package of a checkout, and returns the program's path.
func build(ctx context.Context, tools *toolchain.Toolchain, checkout, pkg string) (string, error) {
	return buildIn(ctx, tools, "rig", checkout, pkg)
}

// BuildNative builds a package of a checkout with IPVS in memory, and returns the program's path.
func BuildNative(ctx context.Context, tools *toolchain.Toolchain, checkout, pkg string) (string, error) {
	dir, err := os.MkdirTemp("", "lvs-overlay-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	flag, err := overlay.Write(tools.Root, checkout, dir)
	if err != nil {
		return "", err
	}
	return buildIn(ctx, tools, "native-rig", checkout, pkg, flag)
}

// buildIn builds into a directory below out/. The path is stable, so Go skips the link step when nothing has changed.
func buildIn(ctx context.Context, tools *toolchain.Toolchain, dir, checkout, pkg string, flags ...string) (string, error) {
	file := filepath.Join(tools.Root, "out", dir, cache.Key(checkout, pkg, string(machine.GuestArchitecture())), path.Base(pkg))
	// A rig that starts at the same time must not rewrite the file while this one copies it. After
	// waiting for the lock, it finds the file up to date.
	release, err := tools.Cache.Lock(ctx, "rig-build")
	if err != nil {
		return "", err
	}
	defer release()
	source := *tools
	source.Root = checkout
	return file, source.Own(ctx, pkg, file, flags...)
}

// copyFiles creates the directory that hosts see at network.BinDir.
func copyFiles(ctx context.Context, files map[string]string, tree string) error {
	if err := os.Mkdir(tree, 0o755); err != nil {
		return err
	}
	for name, file := range files {
		if _, err := machine.Run(ctx, "", "cp", "-RL", "--reflink=auto", file, filepath.Join(tree, name)); err != nil {
			return fmt.Errorf("adding %s to the guest: %w", name, err)
		}
	}
	return nil
}
