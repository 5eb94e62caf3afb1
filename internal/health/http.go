package health

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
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
	// mostHeaders and mostBody bound how much of an answer is read, in bytes.
	mostHeaders, mostBody = 64 << 10, 1 << 20
	// serverHeader names the real server to one who is asked about it.
	serverHeader = "X-Real-Server"
	// weightHeader is the one by which kube-proxy tells how many endpoints its node has.
	weightHeader = "X-Load-Balancing-Endpoint-Weight"
	// mostWeight is the API's default.
	mostWeight = 255
)

// statuses is a range of them.
type statuses struct{ first, last int }

func (s statuses) String() string {
	if s.first == s.last {
		return strconv.Itoa(s.first)
	}
	return fmt.Sprintf("%d-%d", s.first, s.last)
}

// readHTTP reads an HTTP check.
func readHTTP(check *v1alpha1.HealthCheck) (try, error) {
	page := check.HTTP
	if page == nil {
		page = &v1alpha1.HTTPCheck{}
	}
	request, err := requestOf(page, check.TLS != nil)
	if err != nil {
		return nil, err
	}
	expected, err := statusesOf(page.Statuses)
	if err != nil {
		return nil, err
	}
	body, err := newBodyCheck(page.Body)
	if err != nil {
		return nil, err
	}
	config, err := tlsConfig(check.TLS, nameOf(request.Host))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, target Target) (Answer, error) {
		if target.Addr.IsUnspecified() {
			return Answer{}, fmt.Errorf("%w: no endpoint of the Service is ready", ErrInconclusive)
		}
		server := netip.AddrPortFrom(target.Addr, target.Port)
		asked := request.Clone(ctx)
		asked.URL.Host = server.String()
		if target.Server.IsValid() {
			asked.Header.Set(serverHeader, target.Server.String())
		}
		conn, err := dial(ctx, server, config)
		if err != nil {
			return Answer{}, err
		}
		defer func() { _ = conn.Close() }()
		defer interruptWhenDone(ctx, conn)()
		answer, err := exchangePages(conn, asked)
		if err != nil {
			return Answer{}, err
		}
		if err := judgeStatus(answer, expected); err != nil {
			return Answer{}, err
		}
		if body != nil {
			if err := body.check(ctx, answer.Body); err != nil {
				return Answer{}, err
			}
		}
		return weightOf(answer.Header, page.Weight)
	}, nil
}

// weightOf returns the weight that an answer asks for, within its bounds.
func weightOf(answer http.Header, bounds *v1alpha1.HTTPWeight) (Answer, error) {
	if bounds == nil {
		return Answer{}, nil
	}
	text := answer.Get(weightHeader)
	if text == "" {
		return Answer{}, nil
	}
	weight, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return Answer{}, fmt.Errorf("its weight %s is no number", quoted(text))
	}
	least, most := int64(bounds.Minimum), int64(cmp.Or(bounds.Maximum, mostWeight))
	return Answer{Weight: uint32(min(max(weight, least, 0), most)), Weighed: true}, nil
}

func requestOf(page *v1alpha1.HTTPCheck, secure bool) (*http.Request, error) {
	target, err := url.ParseRequestURI(cmp.Or(page.Path, "/"))
	if err != nil || target.Host != "" || target.Scheme != "" {
		return nil, fmt.Errorf("http.path %q must be a path that begins with /", page.Path)
	}
	target.Scheme = "http"
	if secure {
		target.Scheme = "https"
	}
	request := &http.Request{
		Method: string(cmp.Or(page.Method, v1alpha1.HTTPMethodGet)), URL: target, Host: page.Host,
		Header: http.Header{"User-Agent": {userAgent}, "Accept": {"*/*"}}, Close: true,
	}
	given := http.Header{}
	for _, header := range page.Headers {
		if strings.EqualFold(header.Name, "Host") {
			request.Host = cmp.Or(page.Host, header.Value)
			continue
		}
		given.Add(header.Name, header.Value)
	}
	for name, values := range given {
		request.Header[name] = values
	}
	return request, nil
}

// nameOf returns a host without its port, and nothing of an address, which TLS has no name for.
func nameOf(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ""
	}
	return host
}

// exchangePages sends a request and reads the headers of its answer. The body is read from the connection
// later, and no more of it than a bodyCheck may need. (An http.Transport would log what a server sends unasked.)
func exchangePages(conn net.Conn, request *http.Request) (*http.Response, error) {
	if err := request.Write(conn); err != nil {
		return nil, httpError(err)
	}
	left := &io.LimitedReader{R: conn, N: mostHeaders}
	from := bufio.NewReader(left)
	for {
		answer, err := http.ReadResponse(from, request)
		switch {
		case err != nil && left.N <= 0:
			return nil, failed(fmt.Sprintf("its headers are longer than %d KiB", mostHeaders>>10))
		case err != nil:
			return nil, httpError(err)
		case answer.StatusCode >= 200 || answer.StatusCode == http.StatusSwitchingProtocols:
			left.N = 8 * mostBody // A body may come in small pieces, each with its length.
			return answer, nil
		}
	}
}

// httpError replaces an error of a connection by the words that users see.
func httpError(err error) error {
	text := err.Error()
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return failed("it closed the connection without an answer")
	case strings.Contains(text, "malformed"):
		return failed("it does not speak HTTP")
	default:
		return connectError(err)
	}
}

func statusesOf(texts []intstr.IntOrString) ([]statuses, error) {
	if len(texts) == 0 {
		return []statuses{{200, 299}}, nil
	}
	ranges := make([]statuses, 0, len(texts))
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
		ranges = append(ranges, statuses{first, last})
	}
	return ranges, nil
}

func judgeStatus(answer *http.Response, expected []statuses) error {
	texts := make([]string, 0, len(expected))
	for _, s := range expected {
		if s.first <= answer.StatusCode && answer.StatusCode <= s.last {
			return nil
		}
		texts = append(texts, s.String())
	}
	refusal := failure{summary: fmt.Sprintf("it answered %d", answer.StatusCode), detail: ", expected " + strings.Join(texts, ", ")}
	if location := answer.Header.Get("Location"); location != "" {
		refusal.detail = " to " + quoted(location) + refusal.detail
	}
	return refusal
}
