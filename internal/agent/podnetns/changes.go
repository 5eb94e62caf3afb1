package podnetns

import (
	"context"
	"strings"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Bounds of the backoff after a watch has ended.
const (
	minWatchBackoff = 500 * time.Millisecond
	maxWatchBackoff = time.Minute
)

// Changes signals that sandboxes may have changed, and coalesces events. Callers must also poll,
// because some runtimes send no events and none replays missed ones. The channel is closed when ctx
// ends.
func (c *Client) Changes(ctx context.Context) <-chan struct{} {
	out := wakeup.NewSignal()
	go func() {
		defer close(out)
		retries := backoff.New(minWatchBackoff, maxWatchBackoff)
		for {
			if c.watch(ctx, out) {
				retries.Reset()
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(retries.Next()):
			}
		}
	}()
	return out
}

// watch forwards events until the stream ends, and reports whether it received any. It ignores why
// the stream ended, because CRI-O without pod events ends it without an error.
func (c *Client) watch(ctx context.Context, out wakeup.Signal) (received bool) {
	if !c.hasEvents(ctx) {
		return false
	}
	stream, err := c.runtime.GetContainerEvents(ctx, &cri.GetEventsRequest{})
	if err != nil {
		return false
	}
	for {
		_, err := stream.Recv()
		if err != nil && !received {
			return false
		}
		out.Notify() // The end of a working stream can hide a change too.
		if err != nil {
			return true
		}
		received = true
	}
}

// hasEvents reports whether it is safe to watch events. Before 2.0, containerd has one queue for
// all clients (containerd issue 7318), so a watch would take events from the kubelet.
func (c *Client) hasEvents(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	version, err := c.runtime.Version(ctx, &cri.VersionRequest{})
	if err != nil {
		return false
	}
	old := strings.HasPrefix(version.GetRuntimeVersion(), "1.") || strings.HasPrefix(version.GetRuntimeVersion(), "v1.")
	return version.GetRuntimeName() != "containerd" || !old
}
