package main

import (
	"context"
	"path"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/v1/empty"

	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
)

// buildImage adds the image for all architectures as one OCI archive.
func (r *release) buildImage(ctx context.Context) (err error) {
	r.index = empty.Index
	for _, arch := range linuxArchitectures {
		programs := files{}
		for _, pkg := range assemble.Packages() {
			if programs["/"+path.Base(pkg)], err = r.compile(ctx, program{command: path.Base(pkg), os: "linux", arch: arch}); err != nil {
				return err
			}
		}
		if err := assemble.AddLicenses(programs, r.tools.Root); err != nil {
			return err
		}
		image, err := assemble.OCIImage(programs, arch, map[string]string{
			"org.opencontainers.image.version": r.version, "org.opencontainers.image.licenses": "Apache-2.0",
			"org.opencontainers.image.source": r.sourceURL,
		})
		if err != nil {
			return err
		}
		r.index = assemble.WithImage(r.index, image, arch)
	}
	dir := filepath.Join(r.work, "image")
	if err := assemble.WriteLayout(dir, r.index, r.image); err != nil {
		return err
	}
	tree, err := readTree(dir, "")
	if err != nil {
		return err
	}
	r.artifacts["lvs-operator_"+r.version+"_image.oci.tar"], err = tree.tar()
	return err
}
