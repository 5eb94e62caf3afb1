package assemble

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// epoch is the timestamp of the image and its files. A fixed time makes the digest reproducible.
func epoch() time.Time { return time.Unix(0, 0).UTC() }

// Image returns a single-layer image that contains only the given files, keyed by path, and the links
// to Program if that is among them. Its entrypoint is /director, run as root.
func Image(programs map[string][]byte, architecture string) (v1.Image, error) {
	// Emulated nodes take minutes to decompress a layer.
	return pack(empty.Image, programs, architecture, nil, tarball.WithCompressionLevel(gzip.NoCompression))
}

// OCIImage is Image for a release: compressed, labeled, and with OCI media types.
func OCIImage(programs map[string][]byte, architecture string, labels map[string]string) (v1.Image, error) {
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	return pack(base, programs, architecture, labels,
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressionLevel(gzip.DefaultCompression), tarball.WithCompressedCaching)
}

func pack(base v1.Image, programs map[string][]byte, architecture string, labels map[string]string, options ...tarball.LayerOption) (v1.Image, error) {
	content, err := archive(programs)
	if err != nil {
		return nil, fmt.Errorf("packing the programs: %w", err)
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(content)), nil
	}, options...)
	if err != nil {
		return nil, fmt.Errorf("creating the layer: %w", err)
	}
	image, err := mutate.Append(base, mutate.Addendum{
		Layer:   layer,
		History: v1.History{CreatedBy: "hack/image", Created: v1.Time{Time: epoch()}},
	})
	if err != nil {
		return nil, fmt.Errorf("adding the layer: %w", err)
	}
	image, err = configure(image, architecture, labels)
	if err != nil {
		return nil, fmt.Errorf("setting the configuration: %w", err)
	}
	return image, nil
}

// configure sets the image's runtime configuration and keeps its layer metadata.
func configure(image v1.Image, architecture string, labels map[string]string) (v1.Image, error) {
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS = "linux"
	config.Architecture = architecture
	config.Created = v1.Time{Time: epoch()}
	config.Config = v1.Config{User: "0", Entrypoint: []string{"/director"}, Labels: labels}
	return mutate.ConfigFile(image, config)
}

// archive returns a tar archive of the programs, sorted by name.
func archive(programs map[string][]byte) ([]byte, error) {
	var packed bytes.Buffer
	writer := tar.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		header := &tar.Header{
			Typeflag: tar.TypeReg,
			Name:     strings.TrimPrefix(name, "/"),
			Size:     int64(len(programs[name])),
			Mode:     0o755,
			ModTime:  epoch(),
		}
		if slices.Contains(Licenses(), header.Name) {
			header.Mode = 0o644
		}
		if err := writer.WriteHeader(header); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if _, err := writer.Write(programs[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if _, found := programs[Program]; found {
		if err := writeLinks(writer); err != nil {
			return nil, err
		}
	}
	if err := writer.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}

// writeLinks adds the links to Program. They are symbolic, because some image builders and storage
// drivers turn hard links into copies. The kernel names a process after the link, not its target.
func writeLinks(writer *tar.Writer) error {
	for _, name := range Commands() {
		header := &tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: strings.TrimPrefix(Program, "/"), Mode: 0o777, ModTime: epoch()}
		if err := writer.WriteHeader(header); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
