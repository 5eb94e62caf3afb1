package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	apiPoll = 300 * time.Millisecond
	// readyTimeout is far longer than a cluster needs on two slow cores.
	readyTimeout = 8 * time.Minute
)

// apiClient is a minimal HTTP client for the readiness checks of Up. It connects from Control's
// namespace.
type apiClient struct {
	http  *http.Client
	token string
}

func (l *Lab) newAPIClient(creds *credentials) (*apiClient, error) {
	transport := &http.Transport{DialContext: l.Dial(Control)}
	config, err := clientTLS(creds.ca)
	if err != nil {
		return nil, err
	}
	transport.TLSClientConfig = config
	return &apiClient{
		http:  &http.Client{Transport: transport, Timeout: 10 * time.Second},
		token: creds.tokens[adminUser],
	}, nil
}

func (c *apiClient) get(ctx context.Context, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+controlAddress+":"+apiPort+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned %s", path, response.Status)
	}
	return body, nil
}

// readyNodes counts the nodes that are Ready and untainted. A new node's taint is removed slightly
// later.
func (c *apiClient) readyNodes(ctx context.Context) (int, error) {
	body, err := c.get(ctx, "/api/v1/nodes")
	if err != nil {
		return 0, err
	}
	var list struct {
		Items []struct {
			Spec   struct{ Taints []struct{ Key string } }
			Status struct {
				Conditions []struct{ Type, Status string }
			}
		}
	}
	if err := json.Unmarshal(body, &list); err != nil {
		return 0, err
	}
	ready := 0
	for _, item := range list.Items {
		for _, condition := range item.Status.Conditions {
			if condition.Type == "Ready" && condition.Status == "True" && len(item.Spec.Taints) == 0 {
				ready++
			}
		}
	}
	return ready, nil
}

// await polls until done returns true, or a process of the lab exits. Errors are expected during
// startup, so only the last one is reported on timeout.
func (l *Lab) await(ctx context.Context, what string, done func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	tick := time.NewTicker(apiPoll)
	defer tick.Stop()
	var last error
	for {
		ok, err := done(ctx)
		if ok {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			last = err
		}
		if ended, listErr := l.exitedPrograms(); listErr != nil || len(ended) > 0 {
			err := fmt.Errorf("processes exited: %s", strings.Join(ended, " "))
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(err, listErr, last))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, errors.Join(ctx.Err(), last))
		case <-tick.C:
		}
	}
}
