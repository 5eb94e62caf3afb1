package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// push publishes the image before the chart, so that no published chart names a missing image.
func (r *release) push(ctx context.Context, chart string) error {
	helm, err := r.tools.Helm(ctx)
	if err != nil {
		return err
	}
	fmt.Println("pushing", r.image)
	options := []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
	if err := remote.WriteIndex(r.image, r.index, options...); err != nil {
		return fmt.Errorf("pushing the image: %w", err)
	}
	charts := path.Dir(r.image.Context().Name()) + "/charts"
	chartTag, err := name.NewTag(charts + "/lvs-operator:" + strings.TrimPrefix(r.version, "v"))
	if err != nil {
		return err
	}
	fmt.Println("pushing", chartTag)
	if err := r.pushChart(ctx, helm, chart, "oci://"+charts); err != nil {
		return err
	}
	// hack/publish.sh reads these lines, because a signature refers to a digest.
	for _, tag := range []name.Tag{r.image, chartTag} {
		pushed, err := remote.Head(tag, options...)
		if err != nil {
			return fmt.Errorf("reading the digest of %s: %w", tag, err)
		}
		fmt.Printf("pushed %s@%s\n", tag.Context(), pushed.Digest)
	}
	return nil
}

func (r *release) pushChart(ctx context.Context, helm, chart, target string) error {
	_, err := machine.Run(ctx, "", helm, "push", chart, target)
	// The image's client also falls back to HTTP only for a local or private address.
	if err != nil && r.image.Scheme() == "http" {
		_, plainErr := machine.Run(ctx, "", helm, "push", chart, target, "--plain-http")
		if plainErr == nil {
			return nil
		}
		err = errors.Join(err, plainErr)
	}
	return err
}
