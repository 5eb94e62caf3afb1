package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"
)

// dialTimeout ends an attempt to reach a dead node, which http.Transport continues after its request has ended.
const dialTimeout = 10 * time.Second

// portForwarder connects to pods as kubectl port-forward does, but opens no local port, which
// other users of the workstation could reach.
type portForwarder struct {
	config    *rest.Config
	core      rest.Interface
	namespace string
	timeout   time.Duration
}

// dial connects to the address POD:PORT.
func (p portForwarder) dial(ctx context.Context, _, address string) (net.Conn, error) {
	pod, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	session, err := p.upgrade(ctx, pod)
	if err != nil {
		return nil, err
	}
	streams := map[string]httpstream.Stream{}
	for _, kind := range []string{corev1.StreamTypeError, corev1.StreamTypeData} {
		headers := http.Header{}
		headers.Set(corev1.StreamType, kind)
		headers.Set(corev1.PortHeader, port)
		headers.Set(corev1.PortForwardRequestIDHeader, "0")
		if streams[kind], err = session.CreateStream(headers); err != nil {
			return nil, errors.Join(err, session.Close())
		}
	}
	local, remote := net.Pipe()
	relay := func(to io.Writer, from io.Reader) {
		_, _ = io.Copy(to, from) // The user of the connection sees any error as its end.
		_, _ = remote.Close(), session.Close()
	}
	go relay(streams[corev1.StreamTypeData], remote)
	go relay(remote, streams[corev1.StreamTypeData])
	// An unread stream would block the session.
	go func() { _, _ = io.Copy(io.Discard, streams[corev1.StreamTypeError]) }()
	return local, nil
}

// withContext gives a context to the requests of the library's dialers, which take none.
func withContext(ctx context.Context, next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(request *http.Request) (*http.Response, error) { return next.RoundTrip(request.WithContext(ctx)) })
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(request *http.Request) (*http.Response, error) { return f(request) }

// upgrade prefers WebSocket, because many proxies do not pass SPDY. Without WebSocket, the library ignores the
// timeout once it has sent its request, and waits until the API server gives up.
func (p portForwarder) upgrade(ctx context.Context, pod string) (httpstream.Connection, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	config := new(*p.config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return withContext(ctx, next) })
	url := p.core.Post().Namespace(p.namespace).Resource("pods").Name(pod).SubResource("portforward").URL()
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}
	webSocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(url, config)
	if err != nil {
		return nil, err
	}
	plain := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, url)
	inTime := func(error) bool { return time.Now().Before(deadline) }
	session, _, err := portforward.NewFallbackDialerForStreaming(webSocket, plain, inTime).Dial(portforward.PortForwardProtocolV1Name)
	// The library reduces the API server's status to its message.
	if err != nil && strings.Contains(err.Error(), " is forbidden: ") {
		return nil, apierrors.NewForbidden(corev1.Resource("pods/portforward"), pod, err)
	}
	return session, err
}
