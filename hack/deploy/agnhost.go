package deploy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// Agnhost loads an image for Kubernetes' e2e tests into the nodes, under the reference that they
// expect. It contains the agnhost program and Debian's builds of the commands that the load
// balancer specs run.
func (d *Deployment) Agnhost(ctx context.Context, dir, program, reference string) error {
	tag, err := name.NewTag(reference)
	if err != nil {
		return fmt.Errorf("naming the image of agnhost: %w", err)
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return fmt.Errorf("reading agnhost: %w", err)
	}
	files, err := d.Lab.Placeholders(ctx, map[string][]byte{"/agnhost": content})
	if err != nil {
		return err
	}
	files["/etc/wgetrc"] = []byte("tries = 1\n") // The published image has BusyBox's wget, which does not retry.
	for _, of := range []command{
		{"sh", "dash", "/bin/dash"}, {"curl", "curl", "/usr/bin/curl"}, {"wget", "wget", "/usr/bin/wget"}, {"nc", "netcat-openbsd", "/bin/nc.openbsd"},
	} {
		if err := d.addCommand(ctx, files, of); err != nil {
			return err
		}
	}
	image, err := assemble.Image(files, runtime.GOARCH)
	if err == nil {
		image, err = mutate.Config(image, v1.Config{Entrypoint: []string{"/agnhost"}, Cmd: []string{"pause"}, Env: []string{"PATH=/bin"}})
	}
	if err == nil {
		image, err = forEmulation(image)
	}
	archive := filepath.Join(dir, "agnhost.tar")
	if err == nil {
		err = tarball.WriteToFile(archive, tag, image)
	}
	if err != nil {
		return fmt.Errorf("building the agnhost image: %w", err)
	}
	return d.Lab.Load(ctx, archive)
}

// command is a file of a Debian package, and its name in an image's /bin.
type command struct{ name, pkg, file string }

// addCommand adds a command to the files of an image, with its libraries and their loader.
func (d *Deployment) addCommand(ctx context.Context, files map[string][]byte, of command) error {
	cacheDir, err := cache.Default()
	if err != nil {
		return err
	}
	bundle, err := machine.UnpackProgram(ctx, cacheDir, of.pkg, of.file, d.Progress)
	if err != nil {
		return err
	}
	parts, err := os.ReadDir(bundle.Dir)
	if err != nil {
		return fmt.Errorf("reading the files of %s: %w", of.pkg, err)
	}
	loader := bundle.Command("/lib64")[0]
	for _, part := range parts {
		path := "/lib/" + part.Name()
		switch part.Name() {
		case filepath.Base(of.file):
			path = "/bin/" + of.name
		case filepath.Base(loader):
			path = loader
		}
		if files[path], err = os.ReadFile(filepath.Join(bundle.Dir, part.Name())); err != nil {
			return fmt.Errorf("reading the files of %s: %w", of.pkg, err)
		}
	}
	return nil
}
