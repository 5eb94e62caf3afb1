package rigtest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// Addresses of the two real servers.
const (
	RS1IP   = "192.168.11.135"
	RS1IPv6 = "fd00:11::135"
	RS2IP   = "192.168.11.138"
	RS2IPv6 = "fd00:11::138"
)

// pollInterval is not shorter because polling takes emulated CPU time from the directors.
const pollInterval = 500 * time.Millisecond

// Rig is the network and the API objects of one test.
type Rig struct {
	API objects.Client
	// Directors are the nodes that AddDirector has added, in order.
	Directors []*Node
	// SeparateManagement sets that field of network.Host for all nodes that are added later.
	SeparateManagement bool

	nodes []*Node
	ports portCounter
}

// New returns a rig with the hosts of network.Outside and the default DirectorPool, changed by the
// given functions. Both real servers answer on port 80. Everything is removed when the test ends,
// after the logs have been printed if it failed.
func New(t *testing.T, changes ...func(*v1alpha1.DirectorPoolSpec)) *Rig {
	t.Helper()
	r := NewEmpty(t, changes...)
	for _, host := range []string{network.RS1, network.RS2} {
		_, err := network.Start(host, host, responderCommand(host, ":80")...)
		Must(t, err)
	}
	return r
}

// NewEmpty is New without a program on the real servers.
func NewEmpty(t *testing.T, changes ...func(*v1alpha1.DirectorPoolSpec)) *Rig {
	t.Helper()
	connected, err := api.Connect(network.Kubeconfig("admin"))
	Must(t, err)
	r := &Rig{API: objects.Client{WithWatch: connected}}
	t.Cleanup(func() { r.close(t) })
	Must(t, network.Add(t.Context(), network.Outside()...))
	pool := objects.Pool()
	for _, change := range changes {
		change(&pool.Spec)
	}
	Must(t, r.API.Create(t.Context(), pool))
	return r
}

func (r *Rig) close(t *testing.T) {
	if t.Failed() {
		r.Dump(t)
	}
	for _, node := range r.nodes {
		node.stopProbes()
	}
	ctx := context.Background()
	if err := errors.Join(network.Reset(ctx), control(ctx, "/start"), r.API.Reset(ctx)); err != nil {
		t.Errorf("resetting the rig: %v", err)
	}
}

// Dump logs the end of each program's output and each director's IPVS table.
func (r *Rig) Dump(t *testing.T) {
	t.Helper()
	logs, _ := filepath.Glob(network.Log("*"))
	for _, file := range logs {
		if text, err := os.ReadFile(file); err == nil && len(text) > 0 {
			t.Logf("end of %s:\n%s", filepath.Base(file), text[max(0, len(text)-6000):])
		}
	}
	for _, node := range r.Directors {
		out, err := network.Run(context.Background(), node.Name, "", "sh", "-c", "ipvsadm -Ln; ip -br address")
		t.Logf("%s:\n%s(%v)", node.Name, out, err)
	}
}

// StopAPI stops kube-apiserver until the returned function is called or the test ends. That
// function returns when the API server answers again.
func (r *Rig) StopAPI(t *testing.T) (start func()) {
	t.Helper()
	Must(t, network.RefuseAPI(t.Context()))
	Must(t, control(t.Context(), "/stop"))
	start = sync.OnceFunc(func() {
		Must(t, control(context.Background(), "/start"))
		Must(t, network.AcceptAPI(context.Background()))
		Eventually(t, 2*time.Minute, func() error {
			return errors.Join(r.API.List(context.Background(), &v1alpha1.DirectorList{}), r.API.List(context.Background(), &corev1.NodeList{}))
		})
	})
	t.Cleanup(start)
	return start
}

func control(ctx context.Context, path string) error {
	_, err := fetch(ctx, "", http.MethodPost, "http://"+network.RigControl+path)
	return err
}

// fetch sends an HTTP request from a host and returns the body of a 200 response.
func fetch(ctx context.Context, host, method, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return "", err
	}
	transport := &http.Transport{DialContext: network.Dial(host), DisableKeepAlives: true, DisableCompression: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, response.Status, body)
	}
	return string(body), err
}

// Get sends an HTTP request from a host and returns the response body without surrounding space.
func Get(t *testing.T, host, url string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), SlowResponse)
	defer cancel()
	body, err := fetch(ctx, host, http.MethodGet, url)
	Must(t, err)
	return strings.TrimSpace(body)
}

// Sh runs a shell script on a host and returns its output. Cleanups may call it.
func Sh(t *testing.T, host, script string) string {
	t.Helper()
	out, err := network.Run(context.Background(), host, "", "sh", "-c", script)
	Must(t, err)
	return out
}

func responderCommand(name, port string, flags ...string) []string {
	return append([]string{network.BinDir + "/responder", "--name", name, "--tcp", port, "--udp", port}, flags...)
}

// Respond runs a server on a host until the test ends. It answers HTTP and UDP on a port such as
// ":81" with the host's name. The flags are those of hack/lab/responder.
func Respond(t *testing.T, host, port string, flags ...string) *network.Process {
	t.Helper()
	process := Start(t, host, responderCommand(host, port, flags...)...)
	Eventually(t, time.Minute, func() error {
		_, err := fetch(t.Context(), host, http.MethodGet, "http://127.0.0.1"+port)
		return err
	})
	return process
}

// Start runs a program on a host until the test ends.
func Start(t *testing.T, host string, command ...string) *network.Process {
	t.Helper()
	process, err := network.Start(host, host, command...)
	Must(t, err)
	t.Cleanup(func() { Terminate(t, process, syscall.SIGKILL) })
	return process
}

// Terminate sends a signal to a process and waits until it has exited.
func Terminate(t *testing.T, process *network.Process, signal syscall.Signal) {
	t.Helper()
	if exited(process) {
		return
	}
	Must(t, network.Signal([]int{process.PID}, signal))
	select {
	case <-process.Exited:
	case <-time.After(time.Minute):
		t.Fatalf("process %d is still running a minute after the signal %q", process.PID, signal)
	}
}

func exited(process *network.Process) bool {
	select {
	case <-process.Exited:
		return true
	default:
		return false
	}
}

// Must fails the test on an error.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Eventually polls until check returns nil, and fails the test with the last error on timeout.
func Eventually(t *testing.T, timeout time.Duration, check func() error) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatalf("after %s: %v", timeout, err)
		}
		time.Sleep(pollInterval)
	}
}
