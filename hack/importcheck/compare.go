package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// outcome is the result for one file.
type outcome struct {
	// equal means that the tables are equal and have real servers.
	equal bool
	// cleanStripped and clean mean that the import has no errors for the stripped and the original file.
	cleanStripped, clean bool
}

// compareAll compares the files of dir, whose stripped copies are in subdir.
func (c checker) compareAll(ctx context.Context, dir, subdir string) (differing int, err error) {
	names, err := fs.Glob(os.DirFS(dir), "*.conf")
	if len(names) == 0 {
		return 0, fmt.Errorf("%s has no *.conf", dir)
	}
	var cleanStripped, clean int
	for _, name := range names {
		fmt.Println(name)
		o, fileErr := c.compare(ctx, dir, subdir, name)
		if fileErr == nil && !o.equal && o.cleanStripped {
			fileErr = errors.New("the tables differ, and the import reports no error")
		}
		if fileErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, fileErr))
		}
		switch {
		case !o.equal:
			differing++
		case o.clean:
			clean++
		case o.cleanStripped:
			cleanStripped++
		}
	}
	fmt.Printf("== %s: %d files, %d equal tables; of those, %d need no manual work, and %d only for scripts or checks\n\n",
		dir, len(names), len(names)-differing, clean, cleanStripped)
	return differing, err
}

func (c checker) compare(ctx context.Context, dir, subdir, name string) (o outcome, err error) {
	original, err := importer.Import([]string{name}, importer.Options{FS: os.DirFS(dir)})
	if err != nil {
		fmt.Println("    refused:", err)
		return o, nil
	}
	for _, line := range original.Messages() {
		if strings.Contains(line, ": error: ") {
			fmt.Println("   ", line)
		}
	}
	manifest, err := original.YAML()
	_, planErr := importertest.Table(original)
	if err := errors.Join(err, planErr, importertest.Apply(ctx, c.rig.API, manifest, client.DryRunAll)); err != nil {
		return o, err
	}
	stripped, err := importer.Import([]string{name}, importer.Options{FS: os.DirFS(filepath.Join(c.stripped, subdir))})
	// keepalived creates no IPVS service for a floating address.
	stripped.VirtualServers = slices.DeleteFunc(stripped.VirtualServers, func(vs v1alpha1.VirtualServer) bool { return vs.Spec.Floating != nil })
	ours, planErr := importertest.Table(stripped)
	theirs, _, runErr := c.runKeepalived(ctx, path.Join("stripped", subdir, name), "--check")
	hasServers := slices.ContainsFunc(theirs, func(rule string) bool { return strings.HasPrefix(rule, "-a") })
	o = outcome{equal: hasServers && slices.Equal(ours, theirs), cleanStripped: succeeded(stripped), clean: succeeded(original)}
	if !o.equal {
		fmt.Printf("    no match (-keepalived +import):\n%s", cmp.Diff(theirs, ours))
	}
	return o, errors.Join(err, planErr, runErr)
}

func succeeded(r importer.Result) bool {
	return len(r.VirtualServers) > 0 && r.Report.Count(source.Error) == 0
}
