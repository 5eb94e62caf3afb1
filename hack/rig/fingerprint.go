package rig

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// Fingerprint builds the programs of a guest, and returns a hash of them, the guest's other files, the CRDs, the RBAC rules,
// the kernel's release, the API server, the store and the given options. It does not depend on the commit.
func Fingerprint(ctx context.Context, config Config, options ...string) (string, error) {
	tools, err := toolchain.New(config.Progress)
	if err != nil {
		return "", err
	}
	if config.Product, err = filepath.Abs(cmp.Or(config.Product, tools.Root)); err != nil {
		return "", err
	}
	withKine, err := usesKine(os.Getenv("LVS_STORE"), config.Native)
	if err != nil {
		return "", err
	}
	if err := machine.Install(ctx, tools.Progress, Needs()...); err != nil {
		return "", err
	}
	kernel, err := machine.ChosenKernel(ctx, config.Kernel, tools.Cache, tools.Progress)
	if err != nil {
		return "", err
	}
	files, err := inputFiles(ctx, tools, config, withKine)
	if err != nil {
		return "", err
	}
	return fingerprint(files, append([]string{kernel.Release, fmt.Sprint(config.VirtualTime)}, options...))
}

// inputFiles returns the files that a rig uses inside and outside its guest, by a name that is the same in each run.
func inputFiles(ctx context.Context, tools *toolchain.Toolchain, config Config, withKine bool) (map[string]string, error) {
	config.Tools = append(slices.Clone(config.Tools), guestAgent)
	files, err := buildPrograms(ctx, tools, config)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"kube-apiserver", "etcd"} {
		if files["host/"+name], err = tools.Asset(ctx, name); err != nil {
			return nil, err
		}
	}
	if withKine {
		if files["host/kine"], err = tools.Ensure(ctx, "kine"); err != nil {
			return nil, err
		}
	}
	rules, err := rbacFiles(config.Product)
	for _, file := range append(rules, crdDir(config.Product)) {
		files["host"+strings.TrimPrefix(file, config.Product)] = file
	}
	return files, err
}

func fingerprint(files map[string]string, options []string) (string, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q\n", options)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := listHashes(sum, name, files[name]); err != nil {
			return "", fmt.Errorf("computing the rig's fingerprint: %w", err)
		}
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil)), nil
}

// listHashes writes a line for a file, or for each file below a directory. It follows links, as copyFiles does.
func listHashes(list io.Writer, name, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		sum, err := hashFile(path)
		fmt.Fprintf(list, "%q %x\n", name, sum)
		return err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := listHashes(list, name+"/"+entry.Name(), filepath.Join(path, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

func hashFile(path string) ([]byte, error) {
	sum := sha256.New()
	if filepath.Ext(path) == ".md" {
		page, err := os.ReadFile(path)
		fmt.Fprint(sum, withoutProse(string(page)))
		return sum.Sum(nil), err
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	_, err = io.Copy(sum, file)
	return sum.Sum(nil), err
}

// withoutProse returns the headings and code blocks of a guide. Scenarios run the blocks, and find some by their heading.
func withoutProse(page string) string {
	var kept strings.Builder
	inBlock := false
	for line := range strings.Lines(page) {
		isFence := strings.HasPrefix(strings.TrimSpace(line), "```")
		if inBlock || isFence || strings.HasPrefix(line, "#") {
			kept.WriteString(line)
		}
		inBlock = inBlock != isFence
	}
	return kept.String()
}
