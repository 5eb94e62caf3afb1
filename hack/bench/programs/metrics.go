package programs

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// Metric scrapes a host's director and returns the sum of all series of a metric.
func Metric(ctx context.Context, host, name string) (float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:7957/metrics", nil)
	if err != nil {
		return 0, err
	}
	// Compression would cost the director CPU time.
	transport := &http.Transport{DialContext: network.Dial(host), DisableKeepAlives: true, DisableCompression: true}
	response, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(request)
	if err != nil {
		return 0, fmt.Errorf("scraping %s: %w", host, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, fmt.Errorf("scraping %s: %w", host, err)
	}
	return sumSeries(string(text), name)
}

// sumSeries parses the Prometheus text format.
func sumSeries(text, name string) (float64, error) {
	sum, found := 0.0, false
	for line := range strings.SplitSeq(text, "\n") {
		if !strings.HasPrefix(line, name+" ") && !strings.HasPrefix(line, name+"{") {
			continue
		}
		value, err := strconv.ParseFloat(line[strings.LastIndexByte(line, ' ')+1:], 64)
		if err != nil {
			return 0, fmt.Errorf("parsing metric %s: %w", name, err)
		}
		sum, found = sum+value, true
	}
	if !found {
		return 0, fmt.Errorf("metric %s not found", name)
	}
	return sum, nil
}
