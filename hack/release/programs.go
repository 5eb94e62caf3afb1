package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// program is one executable of the release.
type program struct{ command, os, arch, tag string }

func (p program) String() string {
	return strings.TrimSuffix(p.command+"-"+p.tag, "-") + "_" + p.os + "_" + p.arch
}

func (r *release) pathOf(p program) string { return filepath.Join(r.work, p.String()) }

// compile builds a program at pathOf, and adds its SBOM.
func (r *release) compile(ctx context.Context, p program) ([]byte, error) {
	fmt.Println("building", p)
	// The variables override those of the developer's settings that would change the result.
	_, err := machine.Run(ctx, r.tools.Root, "env", "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch,
		"GOFLAGS=-mod=readonly", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0",
		"go", "build", "-trimpath", "-buildvcs=false", "-tags="+p.tag,
		"-ldflags=-s -w -X "+module+"/internal/platform/version.release="+r.version, "-o", r.pathOf(p), "./cmd/"+p.command)
	if err != nil {
		return nil, fmt.Errorf("building %s: %w", p, err)
	}
	if r.sboms[p.String()+".cdx.json"], err = r.sbomOf(ctx, p); err != nil {
		return nil, fmt.Errorf("listing the modules of %s: %w", p, err)
	}
	return os.ReadFile(r.pathOf(p))
}

func (r *release) sbomOf(ctx context.Context, p program) ([]byte, error) {
	text, err := r.tool(ctx, []string{"GOOS=" + p.os, "GOARCH=" + p.arch},
		"cyclonedx-gomod", "bin", "-json", "-std", "-noserial", "-notimestamp", "-version", r.version, r.pathOf(p))
	if err != nil {
		return nil, err
	}
	var sbom map[string]any
	if err := json.Unmarshal([]byte(text), &sbom); err != nil {
		return nil, err
	}
	// The generator lists the hash of its own executable, which depends on where it was built.
	metadata, _ := sbom["metadata"].(map[string]any)
	delete(metadata, "tools")
	return json.MarshalIndent(sbom, "", "  ")
}

// buildArchive adds an archive with a program and the licenses, and returns its name.
func (r *release) buildArchive(ctx context.Context, p program, executable string) (archive string, err error) {
	content := files{}
	if content[executable], err = r.compile(ctx, p); err != nil {
		return "", err
	}
	for _, file := range assemble.Licenses() {
		if content[file], err = r.read(file); err != nil {
			return "", err
		}
	}
	archive = fmt.Sprintf("%s_%s_%s_%s.tar.gz", p.command, r.version, p.os, p.arch)
	r.artifacts[archive], err = content.tarGzip(executable)
	return archive, err
}

// buildPlugin adds the archives of kubectl lvs and their krew manifest.
func (r *release) buildPlugin(ctx context.Context) error {
	manifest, err := r.read("hack/release/packaging/krew.yaml")
	if err != nil {
		return err
	}
	manifest = fmt.Appendf(manifest, "  version: %s\n  platforms:\n", r.version)
	for _, platform := range []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64"} {
		p, executable := program{command: "kubectl-lvs"}, "kubectl-lvs"
		p.os, p.arch, _ = strings.Cut(platform, "/")
		if p.os == "windows" {
			executable += ".exe"
		}
		archive, err := r.buildArchive(ctx, p, executable)
		if err != nil {
			return err
		}
		manifest = fmt.Appendf(manifest, "  - selector: {matchLabels: {os: %s, arch: %s}}\n    uri: %q\n    sha256: \"%x\"\n    bin: %s\n",
			p.os, p.arch, strings.TrimSuffix(r.downloadURL, "/")+"/"+archive, sha256.Sum256(r.artifacts[archive]), executable)
	}
	r.artifacts["lvs.yaml"] = manifest
	return nil
}

// buildHostPackages adds realserver, without the agent, as an archive, a .deb and an .rpm.
func (r *release) buildHostPackages(ctx context.Context) error {
	for _, arch := range linuxArchitectures {
		p := program{command: "realserver", os: "linux", arch: arch, tag: "noagent"}
		if _, err := r.buildArchive(ctx, p, "realserver"); err != nil {
			return err
		}
		env := []string{"VERSION=" + r.version, "ARCH=" + arch, "PROGRAM=" + r.pathOf(p), fmt.Sprint("SOURCE_DATE_EPOCH=", modTime.Unix())}
		for _, format := range []string{"deb", "rpm"} {
			file := fmt.Sprintf("lvs-realserver_%s_%s.%s", r.version, arch, format)
			_, err := r.tool(ctx, env, "nfpm", "package", "--config", "hack/release/packaging/nfpm.yaml", "--target", filepath.Join(r.work, file))
			if err != nil {
				return err
			}
			if r.artifacts[file], err = os.ReadFile(filepath.Join(r.work, file)); err != nil {
				return err
			}
		}
	}
	return nil
}
