package health

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

const (
	// maxHeaderBytes and maxBodyBytes limit how much of a response is read.
	maxHeaderBytes, maxBodyBytes = 64 << 10, 1 << 20
	// serverHeader names the real server when another endpoint is queried about it.
	serverHeader = "X-Real-Server"
	// weightHeader is the header in which kube-proxy reports the number of endpoints on its node.
	weightHeader = "X-Load-Balancing-Endpoint-Weight"
	// defaultMaxWeight is the API's default.
	defaultMaxWeight = 255
)

// statusRange is an inclusive range of status codes.
type statusRange struct{ first, last int }

func (s statusRange) String() string {
	if s.first == s.last {
		return strconv.Itoa(s.first)
	}
	return fmt.Sprintf("%d-%d", s.first, s.last)
}

// parseHTTP builds an HTTP or HTTPS check.
func parseHTTP(check *v1alpha1.HealthCheck) (checkFunc, error) {
	spec := check.HTTP
	if spec == nil {
		spec = &v1alpha1.HTTPCheck{}
	}
	template, err := newRequest(spec, check.TLS != nil)
	if err != nil {
		return nil, err
	}
	expected, err := parseStatuses(spec.Statuses)
	if err != nil {
		return nil, err
	}
	body, err := newBodyCheck(spec.Body)
	if err != nil {
		return nil, err
	}
	config, err := tlsConfig(check.TLS, serverName(template.Host))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, target Target) (Feedback, error) {
		if target.Addr.IsUnspecified() {
			return Feedback{}, fmt.Errorf("%w: no endpoint of the Service is ready", ErrInconclusive)
		}
		server := netip.AddrPortFrom(target.Addr, target.Port)
		request := template.Clone(ctx)
		request.URL.Host = server.String()
		if target.Server.IsValid() {
			request.Header.Set(serverHeader, target.Server.String())
		}
		conn, err := dial(ctx, server, config)
		if err != nil {
			return Feedback{}, err
		}
		defer func() { _ = conn.Close() }()
		defer interruptWhenDone(ctx, conn)()
		response, err := roundTrip(conn, request)
		if err != nil {
			return Feedback{}, err
		}
		if err := checkStatus(response, expected); err != nil {
			return Feedback{}, err
		}
		if body != nil {
			if err := body.check(ctx, response.Body); err != nil {
				return Feedback{}, err
			}
		}
		return weightOf(response.Header, spec.Weight)
	}, nil
}

// weightOf returns the weight that a response requests, clamped to bounds.
func weightOf(header http.Header, bounds *v1alpha1.HTTPWeight) (Feedback, error) {
	if bounds == nil {
		return Feedback{}, nil
	}
	text := header.Get(weightHeader)
	if text == "" {
		return Feedback{}, nil
	}
	weight, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return Feedback{}, fmt.Errorf("weight %s in the response is not a number", quoted(text))
	}
	minWeight := int64(bounds.Minimum)
	maxWeight := int64(cmp.Or(bounds.Maximum, defaultMaxWeight))
	return Feedback{Weight: uint32(min(max(weight, minWeight, 0), maxWeight)), HasWeight: true}, nil
}

func newRequest(spec *v1alpha1.HTTPCheck, secure bool) (*http.Request, error) {
	target, err := url.ParseRequestURI(cmp.Or(spec.Path, "/"))
	if err != nil || target.Host != "" || target.Scheme != "" {
		return nil, fmt.Errorf("http.path %q must be a path that begins with /", spec.Path)
	}
	target.Scheme = "http"
	if secure {
		target.Scheme = "https"
	}
	request := &http.Request{
		Method: string(cmp.Or(spec.Method, v1alpha1.HTTPMethodGet)), URL: target, Host: spec.Host,
		Header: http.Header{"User-Agent": {userAgent}, "Accept": {"*/*"}}, Close: true,
	}
	custom := http.Header{}
	for _, header := range spec.Headers {
		if strings.EqualFold(header.Name, "Host") {
			request.Host = cmp.Or(spec.Host, header.Value)
			continue
		}
		custom.Add(header.Name, header.Value)
	}
	maps.Copy(request.Header, custom)
	return request, nil
}

// serverName returns host without its port, or "" for an IP address, which SNI cannot carry.
func serverName(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ""
	}
	return host
}

// roundTrip sends a request and reads the response headers. The caller may then read a limited
// amount of the body. An http.Transport is not used, because it logs unsolicited data.
func roundTrip(conn net.Conn, request *http.Request) (*http.Response, error) {
	if err := request.Write(conn); err != nil {
		return nil, httpError(err)
	}
	limited := &io.LimitedReader{R: conn, N: maxHeaderBytes}
	reader := bufio.NewReader(limited)
	for {
		response, err := http.ReadResponse(reader, request)
		switch {
		case err != nil && limited.N <= 0:
			return nil, failed(fmt.Sprintf("response headers are larger than %d KiB", maxHeaderBytes>>10))
		case err != nil:
			return nil, httpError(err)
		case response.StatusCode >= 200 || response.StatusCode == http.StatusSwitchingProtocols:
			limited.N = 8 * maxBodyBytes // Chunked encoding adds overhead to the body.
			return response, nil
		}
	}
}

// httpError converts a connection error to a message for users.
func httpError(err error) error {
	text := err.Error()
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return failed("connection closed without a response")
	case strings.Contains(text, "malformed"):
		return failed("response is not valid HTTP")
	default:
		return connectError(err)
	}
}

func parseStatuses(texts []intstr.IntOrString) ([]statusRange, error) {
	if len(texts) == 0 {
		return []statusRange{{200, 299}}, nil
	}
	ranges := make([]statusRange, 0, len(texts))
	for _, text := range texts {
		from, to, isRange := strings.Cut(text.String(), "-")
		first, err := strconv.Atoi(strings.TrimSpace(from))
		last := first
		if isRange && err == nil {
			last, err = strconv.Atoi(strings.TrimSpace(to))
		}
		if err != nil || first < 100 || last > 599 || last < first {
			return nil, fmt.Errorf("http.statuses: %q must be a status from 100 to 599, or a range like 200-299", text.String())
		}
		ranges = append(ranges, statusRange{first, last})
	}
	return ranges, nil
}

func checkStatus(response *http.Response, expected []statusRange) error {
	texts := make([]string, 0, len(expected))
	for _, s := range expected {
		if s.first <= response.StatusCode && response.StatusCode <= s.last {
			return nil
		}
		texts = append(texts, s.String())
	}
	err := failure{summary: fmt.Sprintf("response status %d", response.StatusCode), detail: ", expected " + strings.Join(texts, ", ")}
	if location := response.Header.Get("Location"); location != "" {
		err.detail = " with Location " + quoted(location) + err.detail
	}
	return err
}
