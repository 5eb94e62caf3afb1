//go:build release

package artifacts

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

func TestArchivesAndPackagesHaveLicenses(t *testing.T) {
	must(0, machine.Install(t.Context(), t.Output(), machine.Need{File: "rpm", Package: "rpm"}))
	const docs = "usr/share/doc/lvs-realserver/"
	for pattern, kind := range map[string]struct{ unpack, program, license string }{
		"kubectl-lvs_*.tar.gz": {`tar -xf "$file"`, "kubectl-lvs*", "LICENSE"},
		"realserver_*.tar.gz":  {`tar -xf "$file"`, "realserver", "LICENSE"},
		"*.deb":                {`dpkg-deb --extract "$file" .`, "usr/bin/realserver", docs + "copyright"},
		"*.rpm":                {`rpm --root="$PWD" --nodeps --noscripts --ignorearch --install "$file"`, "usr/bin/realserver", docs + "copyright"},
	} {
		for _, file := range matches(t, *dir, pattern) {
			t.Run(filepath.Base(file), func(t *testing.T) {
				root := t.TempDir()
				sh(t, "cd '"+root+"'; file='"+file+"'; "+kind.unpack)
				wantLicenses(t, matches(t, root, kind.program)[0], filepath.Join(root, kind.license))
			})
		}
	}
}

func TestImageHasLicenses(t *testing.T) {
	unpacked := t.TempDir()
	sh(t, `tar -xf "$RELEASE"/*_image.oci.tar -C '`+unpacked+`'`)
	outer := must(layout.ImageIndexFromPath(unpacked))
	index := must(outer.ImageIndex(must(outer.IndexManifest()).Manifests[0].Digest))
	manifests := must(index.IndexManifest()).Manifests
	if len(manifests) == 0 {
		t.Fatal("the image has no platform")
	}
	for _, manifest := range manifests {
		t.Run(manifest.Platform.Architecture, func(t *testing.T) {
			root := t.TempDir()
			archive := must(os.Create(filepath.Join(root, "files.tar")))
			must(archive.ReadFrom(mutate.Extract(must(index.Image(manifest.Digest)))))
			must(0, archive.Close())
			sh(t, "cd '"+root+"'; tar -xf files.tar")
			wantLicenses(t, filepath.Join(root, "lvs-operator"), filepath.Join(root, "LICENSE"))
		})
	}
}

func matches(t *testing.T, root, pattern string) []string {
	t.Helper()
	found := must(filepath.Glob(filepath.Join(root, pattern)))
	if len(found) == 0 {
		t.Fatalf("%s has no %s", root, pattern)
	}
	return found
}

// wantLicenses checks the project's license, and that the notices beside it name each module that the linker recorded in the program.
func wantLicenses(t *testing.T, program, license string) {
	t.Helper()
	wantAll(t, string(must(os.ReadFile(license))), "Apache License")
	notices := string(must(os.ReadFile(filepath.Join(filepath.Dir(license), "THIRD_PARTY_NOTICES"))))
	modules := []string{"std"}
	for _, module := range must(buildinfo.ReadFile(program)).Deps {
		modules = append(modules, module.Path)
	}
	if len(modules) == 1 {
		t.Errorf("%s records no modules", program)
	}
	for _, module := range modules {
		if !strings.Contains(notices, "\n"+module+" (https://") {
			t.Errorf("the notices lack %s: run make notices", module)
		}
	}
}
