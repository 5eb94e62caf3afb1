package assemble

import (
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
)

// WithImage returns a multi-platform index with the image of one more architecture.
func WithImage(index v1.ImageIndex, image v1.Image, architecture string) v1.ImageIndex {
	platform := &v1.Platform{OS: "linux", Architecture: architecture}
	return mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: platform}})
}

// WriteLayout writes a multi-platform index as the only entry of an OCI image layout.
func WriteLayout(dir string, index v1.ImageIndex, reference name.Reference) error {
	// containerd takes the name of an imported image from the first annotation, and skopeo the tag from the second.
	names := map[string]string{"io.containerd.image.name": reference.String(), "org.opencontainers.image.ref.name": reference.Identifier()}
	_, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index, Descriptor: v1.Descriptor{Annotations: names}}))
	return err
}
