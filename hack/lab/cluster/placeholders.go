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

// containerd takes two minutes of an emulated processor to import the operator's image, and a node
// does that again at each boot. So an image may have placeholders for its programs. A placeholder
// names a file, and the node puts that file in its place once containerd has unpacked the image.

// sentDir is where a running node gets such files. One that boots has them in node.ImagesDir.
const sentDir = "/var/tmp"

// fillPlaceholders is a command of a node's shell. A placeholder has 72 bytes.
const fillPlaceholders = `for f in $(find /var/lib/containerd/*.overlayfs/snapshots -mindepth 3 -maxdepth 3 -type f -size 72c); do
	name=$(grep -x '[0-9a-f]*[.]program' $f) || continue
	if [ -e ` + sentDir + `/$name ]; then ln -f ` + sentDir + `/$name $f; else cat ` + node.ImagesDir + `/$name > $f; fi && chmod 755 $f || exit
done`

// Placeholders gives programs to all nodes, and returns by the same paths what an image for Load can
// have instead. The paths are at the top of the image. Such an image works in this lab alone.
func (l *Lab) Placeholders(ctx context.Context, programs map[string][]byte) (map[string][]byte, error) {
	placeholders := map[string][]byte{}
	for path, content := range programs {
		name := fmt.Sprintf("%x.program", sha256.Sum256(content))
		if err := l.alone(ctx, func() error { return writeFile(l.path("images", name), content) }); err != nil {
			return nil, err
		}
		var sending errgroup.Group
		for _, n := range l.config.Nodes() {
			if _, running := l.recorded(nodeProcess(n.Name)); running {
				sending.Go(func() error { return l.sendProgram(ctx, n.Name, name, content) })
			}
		}
		if err := sending.Wait(); err != nil {
			return nil, fmt.Errorf("giving %s to the nodes: %w", path, err)
		}
		placeholders[path] = []byte(name)
	}
	return placeholders, nil
}

// sendProgram replaces the file and does not write over it: a container may be running the old one.
func (l *Lab) sendProgram(ctx context.Context, to, name string, content []byte) error {
	var output tailBuffer
	code, err := l.Exec(ctx, to, []string{"sh", "-c", `dd bs=64k of=$0.part && mv $0.part $0`, sentDir + "/" + name},
		wire.Streams{Stdin: bytes.NewReader(content), Stderr: &output})
	if err == nil && code != 0 {
		err = fmt.Errorf("%s: %s", to, output.String())
	}
	return err
}
