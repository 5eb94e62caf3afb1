package main

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/google/go-containerregistry/pkg/authn"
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
	if err := remote.WriteIndex(r.image, r.index, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)); err != nil {
		return fmt.Errorf("pushing the image: %w", err)
	}
	target := "oci://" + path.Dir(r.image.Context().Name()) + "/charts"
	fmt.Println("pushing", target+"/lvs-operator")
	_, err = machine.Run(ctx, "", helm, "push", chart, target)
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
