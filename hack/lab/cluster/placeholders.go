package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// On an emulated CPU containerd needs two minutes to import the operator's image, at every boot. An
// image may therefore contain placeholders instead of its programs. A placeholder holds a file
// name, and the node substitutes that file after containerd has unpacked the image.

// sentDir is where a running node receives these files. A booting node finds them in
// node.ImagesDir.
const sentDir = "/var/tmp"

// fillPlaceholders is a shell command that replaces all placeholders, which are 72 bytes long.
const fillPlaceholders = `for f in $(find /var/lib/containerd/*.overlayfs/snapshots -mindepth 3 -maxdepth 3 -type f -size 72c); do
	name=$(grep -x '[0-9a-f]*[.]program' $f) || continue
	if [ -e ` + sentDir + `/$name ]; then ln -f ` + sentDir + `/$name $f; else cat ` + node.ImagesDir + `/$name > $f; fi && chmod 755 $f || exit
done`

// Placeholders copies programs to all nodes and returns a placeholder for each, keyed by the same
// paths. The paths must be in the image's root directory. An image with placeholders works only in
// this lab.
func (l *Lab) Placeholders(ctx context.Context, programs map[string][]byte) (map[string][]byte, error) {
	placeholders := map[string][]byte{}
	for path, content := range programs {
		name := fmt.Sprintf("%x.program", sha256.Sum256(content))
		if err := l.withLock(ctx, func() error { return writeFile(l.path("images", name), content) }); err != nil {
			return nil, err
		}
		var sending errgroup.Group
		for _, n := range l.config.Nodes() {
			if _, running := l.recorded(nodeProcess(n.Name)); running {
				sending.Go(func() error { return l.sendProgram(ctx, n.Name, name, content) })
			}
		}
		if err := sending.Wait(); err != nil {
			return nil, fmt.Errorf("copying %s to the nodes: %w", path, err)
		}
		placeholders[path] = []byte(name)
	}
	return placeholders, nil
}

// sendProgram replaces the file instead of overwriting it, because a container may be running the
// old one.
func (l *Lab) sendProgram(ctx context.Context, to, name string, content []byte) error {
	var output tailBuffer
	code, err := l.Exec(ctx, to, []string{"sh", "-c", `dd bs=64k of=$0.part && mv $0.part $0`, sentDir + "/" + name},
		wire.Streams{Stdin: bytes.NewReader(content), Stderr: &output})
	if err == nil && code != 0 {
		err = fmt.Errorf("%s: %s", to, output.String())
	}
	return err
}
