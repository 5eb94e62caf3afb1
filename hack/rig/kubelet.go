package rig

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

const (
	guestRelayPort = "10250"
	// relayScript starts a server in the guest. It reads a line with a network namespace and a
	// port, and connects its client to that port on the namespace's loopback interface.
	relayScript = `busybox setsid sh -c 'busybox nc -ll -p ` + guestRelayPort +
		` -e sh -c "read ns port; exec busybox nsenter -F -n\$ns busybox nc 127.0.0.1 \$port" &' </dev/null >/dev/null 2>&1`
)

// kubelet serves the two kubelet endpoints that kubectl lvs needs, for the operator's pods on all
// nodes. Those pods are named COMPONENT-NODE.
type kubelet struct {
	*httptest.Server
	guest Guest
	// relayPort leads from the loopback interface to guestRelayPort.
	relayPort string
}

func startKubelet(ctx context.Context, g Guest) (*kubelet, error) {
	port, err := freePort(ctx)
	if err != nil {
		return nil, err
	}
	k, mux := &kubelet{guest: g, relayPort: port}, http.NewServeMux()
	mux.HandleFunc("/portForward/{namespace}/{pod}", k.portForward)
	mux.HandleFunc("/containerLogs/{namespace}/{pod}/{container}", k.logs)
	k.Server = httptest.NewTLSServer(mux)
	return k, nil
}

// forward returns the option of QEMU's user network that exposes the guest's relay.
func (k *kubelet) forward() string {
	return fmt.Sprintf(",hostfwd=tcp:127.0.0.1:%s-%s:%s", k.relayPort, network.GuestIP, guestRelayPort)
}

func (k *kubelet) logs(w http.ResponseWriter, r *http.Request) {
	component, node, _ := strings.Cut(r.PathValue("pod"), "-")
	text, err := k.guest.Output(r.Context(), "cat", network.Log(node+"-"+component))
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	_, _ = io.WriteString(w, text)
}

func (k *kubelet) portForward(w http.ResponseWriter, r *http.Request) {
	if _, err := httpstream.Handshake(r, w, []string{"portforward.k8s.io"}); err != nil {
		return
	}
	_, node, _ := strings.Cut(r.PathValue("pod"), "-")
	session := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(stream httpstream.Stream, replied <-chan struct{}) error {
		go func() {
			<-replied
			defer stream.Close()
			if stream.Headers().Get(corev1.StreamType) == corev1.StreamTypeData {
				k.relay(stream, node)
			}
		}()
		return nil
	})
	if session != nil {
		defer session.Close()
		<-session.CloseChan()
	}
}

func (k *kubelet) relay(stream httpstream.Stream, node string) {
	conn, err := net.Dial("tcp", "127.0.0.1:"+k.relayPort)
	if err != nil {
		return
	}
	fmt.Fprintln(conn, network.Path(node), stream.Headers().Get(corev1.PortHeader))
	go func() {
		defer conn.Close()
		_, _ = io.Copy(conn, stream)
	}()
	_, _ = io.Copy(stream, conn)
}
