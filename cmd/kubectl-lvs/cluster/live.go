package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	// portsTimeout lets a command name an unresponsive director within 5 s.
	portsTimeout = 4 * time.Second
	// probeTimeout exceeds the reporter's own limit.
	probeTimeout     = 10 * time.Second
	maxResponseBytes = 256 << 20
	// maxConcurrentRequests and maxIdleSessions limit a Client's memory, because each port-forward session keeps about
	// 1 MiB of compression state. Fewer requests would prolong a command when many nodes are dead, because each of them
	// occupies a slot until its timeout.
	maxConcurrentRequests = 64
	maxIdleSessions       = 32
	// reopenPause keeps a command that polls from opening more than about 20 port forwards per second.
	reopenPause = 50 * time.Millisecond
)

// ExtraPause returns how much longer a command must pause between two readings of a number of reporters. It is zero
// if all their sessions stay open.
func ExtraPause(reporters int) time.Duration {
	return time.Duration(max(reporters-maxIdleSessions, 0)) * reopenPause
}

// Reporter is the director or the agent on a node.
type Reporter struct{ Component, Node string }

// String returns text such as "the director on lb-1".
func (r Reporter) String() string {
	if r.Component == Agent {
		return "the agent on " + r.Node
	}
	return "the director on " + r.Node
}

// Ports holds the sorted ports of each reporter that has responded.
type Ports map[Reporter][]telemetry.Port

// Find returns a reporter's port, or nil.
func (p Ports) Find(from Reporter, target telemetry.Target) *telemetry.Port {
	compare := func(port telemetry.Port, t telemetry.Target) int { return port.Compare(t) }
	if i, found := slices.BinarySearchFunc(p[from], target, compare); found {
		return &p[from][i]
	}
	return nil
}

// Ports requests the ports of a VIP, or of all VIPs for the zero Addr.
func (c *Client) Ports(ctx context.Context, s *State, from []Reporter, vip netip.Addr) (_ Ports, gaps []string) {
	ports, _, gaps := c.TimedPorts(ctx, s, from, vip)
	return ports, gaps
}

// TimedPorts is Ports with the time of each response, which rates need because the responses can be seconds apart.
func (c *Client) TimedPorts(
	ctx context.Context, s *State, from []Reporter, vip netip.Addr,
) (_ Ports, _ map[Reporter]time.Time, gaps []string) {
	query := url.Values{}
	if vip.IsValid() {
		query.Set("vip", vip.String())
	}
	ports, times, gaps := requestAll[[]telemetry.Port](ctx, c, s, from, request{http.MethodGet, telemetry.PortsPath, query, portsTimeout})
	s.completeOlder(ports)
	return ports, times, gaps
}

// Capacities requests the capacity of directors.
func (c *Client) Capacities(ctx context.Context, s *State, from []Reporter) (_ map[Reporter]telemetry.Capacity, gaps []string) {
	capacities, _, gaps := requestAll[telemetry.Capacity](ctx, c, s, from, request{http.MethodGet, telemetry.CapacityPath, nil, portsTimeout})
	return capacities, gaps
}

// Probe has reporters probe a target.
func (c *Client) Probe(
	ctx context.Context, s *State, from []Reporter, target telemetry.Target, senders telemetry.Senders,
) (_ map[Reporter]telemetry.Probe, gaps []string) {
	query := senders.Query()
	query.Set("target", target.String())
	probe := request{http.MethodPost, telemetry.ProbePath, query, probeTimeout}
	probes, _, gaps := requestAll[telemetry.Probe](ctx, c, s, from, probe)
	return probes, gaps
}

// TestEgress has agents test the connections from a VIP.
func (c *Client) TestEgress(ctx context.Context, s *State, from []Reporter, vip netip.Addr) (map[Reporter]telemetry.Egress, []string) {
	test := request{http.MethodPost, telemetry.EgressPath, url.Values{"vip": {vip.String()}}, probeTimeout}
	results, _, gaps := requestAll[telemetry.Egress](ctx, c, s, from, test)
	return results, gaps
}

type request struct {
	method, path string
	query        url.Values
	timeout      time.Duration
}

// requestAll sends a request to the reporters in their order. Each timeout starts when its request does.
func requestAll[T any](
	ctx context.Context, c *Client, s *State, from []Reporter, r request,
) (results map[Reporter]T, times map[Reporter]time.Time, gaps []string) {
	if !s.SeesPods {
		return nil, nil, nil // State.Gaps has the reason.
	}
	r.timeout = max(r.timeout, c.minTimeout)
	var (
		mu sync.Mutex
		wg sync.WaitGroup
	)
	results, times = map[Reporter]T{}, map[Reporter]time.Time{}
	failures := map[Reporter]error{}
	for _, reporter := range from {
		c.requests <- struct{}{}
		wg.Go(func() {
			defer func() { <-c.requests }()
			ctx, cancel := context.WithTimeout(ctx, r.timeout)
			defer cancel()
			var result T
			err := c.send(ctx, s.Pod(reporter.Component, reporter.Node), r, &result)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				results[reporter], times[reporter] = result, time.Now()
			case errors.Is(err, context.DeadlineExceeded):
				failures[reporter] = fmt.Errorf("did not respond within %s", r.timeout)
			default:
				failures[reporter] = err
			}
		})
	}
	wg.Wait()
	return results, times, c.gapsOf(failures)
}

// send decodes a pod's response into result. Its errors are phrased to follow the reporter's name.
func (c *Client) send(ctx context.Context, pod *corev1.Pod, r request, result any) error {
	if pod == nil {
		return errors.New("is not running")
	}
	address := url.URL{Scheme: "http", Host: fmt.Sprintf("%s:%d", pod.Name, healthPort(pod)), Path: r.path, RawQuery: r.query.Encode()}
	request, err := http.NewRequestWithContext(ctx, r.method, address.String(), nil)
	if err != nil {
		return err
	}
	response, err := c.tunnel.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%w: %w", errNoResponse, err)
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errNoResponse, err)
	case response.StatusCode == http.StatusNotFound:
		return errors.New("runs an older version that lacks this feature; upgrade the operator")
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("reports: %.300s", strings.TrimSpace(string(body)))
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("sent an invalid response: %w", err)
	}
	return nil
}

func healthPort(pod *corev1.Pod) int32 {
	for _, container := range pod.Spec.Containers {
		for _, port := range container.Ports {
			if port.Name == "health" {
				return port.ContainerPort
			}
		}
	}
	return 0
}
