package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"github.com/lvs-operator/lvs-operator/hack/lab/image"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// imagesDisk returns the path of the disk from which nodes import images at every boot. A node's
// own storage does not survive a power cut.
func (l *Lab) imagesDisk() string { return l.path("images.ext4") }

// writeImages builds the images that every lab has.
func (l *Lab) writeImages() error {
	if err := os.MkdirAll(l.path("images"), 0o755); err != nil {
		return fmt.Errorf("creating the image directory: %w", err)
	}
	for reference, name := range map[string]string{pauseImage: "pause", ResponderImage: "responder"} {
		static := image.Static{Reference: reference, Program: l.path("bin", name)}
		if err := static.Write(l.path("images", name+".tar")); err != nil {
			return err
		}
	}
	return nil
}

// packImages rebuilds the image disk if an image was added. It replaces the file instead of
// overwriting it, because a running node may have it open.
func (l *Lab) packImages(ctx context.Context) error {
	packed, err := os.Stat(l.imagesDisk())
	if err == nil {
		dir, err := os.Stat(l.path("images"))
		if err != nil {
			return fmt.Errorf("checking for new images: %w", err)
		}
		if dir.ModTime().Before(packed.ModTime()) {
			return nil
		}
	}
	draft := l.imagesDisk() + ".draft"
	if err := os.Remove(draft); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("packing the images: %w", err)
	}
	if err := rootfs.Disk(ctx, l.path("images"), draft); err != nil {
		return err
	}
	if err := os.Rename(draft, l.imagesDisk()); err != nil {
		return fmt.Errorf("packing the images: %w", err)
	}
	return nil
}

// Load imports an image archive (docker save or OCI layout) into the named nodes, or into all
// running nodes. It also keeps the archive for nodes that boot later, replacing any earlier one
// with the same file name.
func (l *Lab) Load(ctx context.Context, tarFile string, nodes ...string) error {
	picked, err := l.selectNodes(nodes)
	if err != nil {
		return err
	}
	if err := l.withLock(ctx, func() error { return l.storeImage(tarFile) }); err != nil {
		return err
	}
	results := make([]error, len(picked))
	var group sync.WaitGroup
	for i, n := range picked {
		if _, running := l.recorded(nodeProcess(n.Name)); !running {
			if len(nodes) > 0 {
				results[i] = fmt.Errorf("loading %s into %s: the node is off", tarFile, n.Name)
			}
			continue
		}
		group.Go(func() { results[i] = l.importImage(ctx, tarFile, n.Name) })
	}
	group.Wait()
	return errors.Join(results...)
}

func (l *Lab) storeImage(tarFile string) error {
	in, err := os.Open(tarFile)
	if err != nil {
		return fmt.Errorf("loading an image: %w", err)
	}
	defer in.Close()
	kept := l.path("images", filepath.Base(tarFile))
	// Removing the file first updates the directory's modification time.
	if err := os.Remove(kept); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("storing %s: %w", tarFile, err)
	}
	out, err := os.Create(kept)
	if err != nil {
		return fmt.Errorf("storing %s: %w", tarFile, err)
	}
	_, err = io.Copy(out, in)
	if err := errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("storing %s: %w", tarFile, err)
	}
	return nil
}

func (l *Lab) importImage(ctx context.Context, tarFile, name string) error {
	in, err := os.Open(tarFile)
	if err != nil {
		return fmt.Errorf("loading an image: %w", err)
	}
	defer in.Close()
	var output tailBuffer
	code, err := l.Exec(ctx, name, []string{"sh", "-c", "ctr -n k8s.io images import --local - && " + fillPlaceholders},
		wire.Streams{Stdin: in, Stdout: &output, Stderr: &output})
	if err != nil {
		return err
	}
	if code != 0 {
		return fmt.Errorf("loading %s into %s: %s", tarFile, name, output.String())
	}
	return nil
}

// tailBuffer keeps the end of a command's output, for error messages.
type tailBuffer struct {
	mu   sync.Mutex
	tail []byte
}

func (t *tailBuffer) Write(p []byte) (int, error) {
	const keep = 500
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tail = append(t.tail, p...)
	t.tail = t.tail[max(0, len(t.tail)-keep):]
	return len(p), nil
}

func (t *tailBuffer) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.tail)
}
