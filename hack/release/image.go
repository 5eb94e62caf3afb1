package main

import (
	"context"
	"path"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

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
		image, err := assemble.OCIImage(programs, arch, map[string]string{
			"org.opencontainers.image.version": r.version, "org.opencontainers.image.licenses": "Apache-2.0",
		})
		if err != nil {
			return err
		}
		r.index = mutate.AppendManifests(r.index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	// containerd takes the name of an imported image from the first annotation, and skopeo the tag from the second.
	names := map[string]string{"io.containerd.image.name": r.image.String(), "org.opencontainers.image.ref.name": r.version}
	dir := filepath.Join(r.work, "image")
	if _, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: r.index, Descriptor: v1.Descriptor{Annotations: names}})); err != nil {
		return err
	}
	tree, err := readTree(dir, "")
	if err != nil {
		return err
	}
	r.artifacts["lvs-operator_"+r.version+"_image.oci.tar"], err = tree.tar()
	return err
}
