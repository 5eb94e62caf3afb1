package podnetns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/lvs-operator/lvs-operator/internal/platform/backoff"
)

// detail is the cached status of a sandbox, which does not change during its lifetime. A failed
// query is retried.
type detail struct {
	hostNetwork bool
	ownStack    bool
	netns       string
	addresses   []netip.Addr

	err     error
	retryAt time.Time
	retries *backoff.Backoff
}

const (
	maxConcurrentQueries = 4
	// queryBudget times Options.Timeout bounds the queries of one list. The rest wait for the next list.
	queryBudget = 4
	// Bounds of the backoff after a failed query. A sandbox that makes the runtime hang must not
	// delay every list.
	minBackoff = time.Second
	maxBackoff = 30 * time.Second
)

// Sandboxes lists all sandboxes, grouped by pod and newest first. It adds details to the ready ones
// that selected accepts, and reports a failure to do so in Sandbox.Err. An error means that the
// runtime is unavailable. selected is called sequentially before Sandboxes returns.
func (c *Client) Sandboxes(ctx context.Context, selected func(podUID, sandbox string) bool) ([]Sandbox, error) {
	listed, err := c.list(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing the pod sandboxes of the container runtime at %s: %w", c.socket, err)
	}
	c.evict(listed)
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentQueries)
	deadline := time.Now().Add(queryBudget * c.opts.Timeout)
	for i := range listed {
		s := &listed[i]
		if !s.Ready || !selected(s.PodUID, s.ID) {
			continue
		}
		group.Go(func() error { return c.addDetails(groupCtx, s, deadline) })
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("querying a pod sandbox of the container runtime at %s: %w", c.socket, err)
	}
	return listed, nil
}

// list returns the sandboxes without details. It skips those with an unsafe ID or without a pod.
func (c *Client) list(ctx context.Context) ([]Sandbox, error) {
	ctx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	response, err := c.runtime.ListPodSandbox(ctx, &cri.ListPodSandboxRequest{})
	if err != nil {
		return nil, err
	}
	var listed []Sandbox
	for _, item := range response.GetItems() {
		meta := item.GetMetadata()
		if !isFileName(item.GetId()) || meta.GetUid() == "" {
			continue
		}
		listed = append(listed, Sandbox{
			ID: item.GetId(), PodUID: meta.GetUid(), Namespace: meta.GetNamespace(), Name: meta.GetName(),
			Attempt: meta.GetAttempt(), Created: time.Unix(0, item.GetCreatedAt()),
			Ready: item.GetState() == cri.PodSandboxState_SANDBOX_READY,
		})
	}
	slices.SortFunc(listed, order)
	return listed, nil
}

// evict drops deleted sandboxes from the cache.
func (c *Client) evict(listed []Sandbox) {
	exists := make(map[string]bool, len(listed))
	for _, s := range listed {
		exists[s.ID] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.cache, func(id string, _ detail) bool { return !exists[id] })
}

// addDetails completes s from the cache or the runtime. It fails only if ctx has ended.
func (c *Client) addDetails(ctx context.Context, s *Sandbox, deadline time.Time) error {
	c.mu.Lock()
	d, cached := c.cache[s.ID]
	c.mu.Unlock()
	if !cached || d.err != nil && !time.Now().Before(d.retryAt) {
		if time.Now().After(deadline) {
			s.Err = fmt.Errorf("the container runtime at %s is too slow; sandbox %s was not queried", c.socket, s.ID)
			return nil
		}
		retries := *cmp.Or(d.retries, backoff.New(minBackoff, maxBackoff))
		d = c.query(ctx, *s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.Is(d.err, errTornDown) {
			s.Ready = false
			return nil
		}
		if d.err != nil {
			d.retryAt = time.Now().Add(retries.Next())
			d.retries = &retries
		}
		c.mu.Lock()
		c.cache[s.ID] = d
		c.mu.Unlock()
	}
	s.HostNetwork = d.hostNetwork
	s.OwnStack = d.ownStack
	s.NetNS = d.netns
	s.Addresses, s.Err = slices.Clone(d.addresses), d.err
	return nil
}

// errTornDown means that a sandbox was torn down after it was listed.
var errTornDown = errors.New("the sandbox was torn down")

func (c *Client) query(ctx context.Context, s Sandbox) detail {
	ctx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	response, err := c.runtime.PodSandboxStatus(ctx, &cri.PodSandboxStatusRequest{PodSandboxId: s.ID, Verbose: true})
	if status.Code(err) == codes.NotFound {
		return detail{err: errTornDown}
	}
	if err != nil {
		return detail{err: fmt.Errorf("querying the container runtime at %s for sandbox %s: %w", c.socket, s.ID, err)}
	}
	d, err := c.parseStatus(s, response)
	if err != nil {
		return detail{addresses: d.addresses, err: fmt.Errorf("sandbox %s of the container runtime at %s: %w", s.ID, c.socket, err)}
	}
	return d
}

// parseStatus rejects a sandbox whose status names a different pod than the list did.
func (c *Client) parseStatus(s Sandbox, response *cri.PodSandboxStatusResponse) (detail, error) {
	if response.GetStatus().GetState() != cri.PodSandboxState_SANDBOX_READY {
		return detail{}, errTornDown
	}
	if uid := response.GetStatus().GetMetadata().GetUid(); uid != s.PodUID {
		return detail{}, fmt.Errorf("the list names pod %s, but the status names pod %s", s.PodUID, uid)
	}
	addresses, err := addressesOf(response.GetStatus().GetNetwork())
	if err != nil {
		return detail{}, err
	}
	if response.GetStatus().GetLinux().GetNamespaces().GetOptions().GetNetwork() == cri.NamespaceMode_NODE {
		return detail{hostNetwork: true, addresses: addresses}, nil
	}
	sandboxInfo, err := decodeInfo(response.GetInfo()["info"])
	if err != nil {
		return detail{}, err
	}
	path, err := sandboxInfo.netns(c.dirs...)
	if err != nil {
		return detail{addresses: addresses}, err // Egress needs only the addresses.
	}
	if path == "" {
		return detail{hostNetwork: true, addresses: addresses}, nil
	}
	// A successful result is cached for the sandbox's lifetime. One without an address therefore counts as a failure,
	// so that it is queried again.
	if len(addresses) == 0 {
		return detail{}, errors.New("the sandbox has no address yet")
	}
	ownStack := hasOwnStack(sandboxInfo.RuntimeType, response.GetStatus().GetRuntimeHandler())
	return detail{ownStack: ownStack, netns: path, addresses: addresses}, nil
}

// addressesOf returns the addresses of a sandbox in the runtime's order.
func addressesOf(network *cri.PodSandboxNetworkStatus) ([]netip.Addr, error) {
	texts := []string{network.GetIp()}
	for _, ip := range network.GetAdditionalIps() {
		texts = append(texts, ip.GetIp())
	}
	var addresses []netip.Addr
	for _, text := range texts {
		if text == "" {
			continue
		}
		addr, err := netip.ParseAddr(text)
		if err != nil {
			return nil, fmt.Errorf("invalid address %q", text)
		}
		addresses = append(addresses, addr.Unmap().WithZone(""))
	}
	return addresses, nil
}
