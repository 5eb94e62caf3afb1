// Command image builds the operator's container image as a file that
// containerd and Docker can load, without either of them:
//
//	go run ./hack/image -o out/image.tar
//
// That format holds one architecture. -layout also writes an image for several.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// options holds the command-line flags.
type options struct {
	out, tag                    string
	source                      assemble.Source
	layout, layoutArchitectures string
}

func parse(arguments []string) (options, error) {
	var parsed options
	var packages string
	flags := flag.NewFlagSet("image", flag.ContinueOnError)
	flags.StringVar(&parsed.out, "o", "out/image.tar", "output file")
	flags.StringVar(&parsed.tag, "tag", "lvs-operator.local/lvs-operator:dev", "image reference")
	flags.StringVar(&parsed.source.Dir, "C", ".", "root of the Go module to build")
	flags.StringVar(&packages, "packages", strings.Join(assemble.Packages(), ","), "comma-separated main packages to build")
	flags.StringVar(&parsed.source.Architecture, "arch", runtime.GOARCH, "target architecture (GOARCH)")
	flags.StringVar(&parsed.layout, "layout", "", "also write a multi-platform OCI image layout into this `directory`")
	flags.StringVar(&parsed.layoutArchitectures, "layout-arch", "amd64,arm64", "comma-separated architectures of the layout")
	if err := flags.Parse(arguments); err != nil {
		return parsed, err
	}
	if flags.NArg() > 0 {
		return parsed, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	parsed.source.Packages = strings.Split(packages, ",")
	return parsed, nil
}

func run(ctx context.Context, arguments []string, out io.Writer) error {
	options, err := parse(arguments)
	if err != nil {
		return err
	}
	tag, err := name.NewTag(options.tag)
	if err != nil {
		return fmt.Errorf("parsing the tag: %w", err)
	}
	files, err := assemble.Files(ctx, options.source)
	if err != nil {
		return err
	}
	image, err := assemble.Image(files, options.source.Architecture)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(options.out), 0o755); err != nil {
		return fmt.Errorf("creating the output directory: %w", err)
	}
	if err := tarball.WriteToFile(options.out, tag, image); err != nil {
		return fmt.Errorf("writing %s: %w", options.out, err)
	}
	digest, err := image.Digest()
	if err != nil {
		return fmt.Errorf("computing the digest: %w", err)
	}
	fmt.Fprintf(out, "%s\t%s\t%s\n", options.out, tag, digest)
	if options.layout == "" {
		return nil
	}
	return writeLayout(ctx, options, tag, out)
}

func writeLayout(ctx context.Context, o options, tag name.Tag, out io.Writer) error {
	var index v1.ImageIndex = empty.Index
	for architecture := range strings.SplitSeq(o.layoutArchitectures, ",") {
		o.source.Architecture = architecture
		files, err := assemble.Files(ctx, o.source)
		if err != nil {
			return err
		}
		image, err := assemble.OCIImage(files, architecture, nil)
		if err != nil {
			return err
		}
		index = assemble.WithImage(index, image, architecture)
	}
	if err := assemble.WriteLayout(o.layout, index, tag); err != nil {
		return fmt.Errorf("writing %s: %w", o.layout, err)
	}
	fmt.Fprintf(out, "%s\t%s\t%s\n", o.layout, tag, o.layoutArchitectures)
	return nil
}
