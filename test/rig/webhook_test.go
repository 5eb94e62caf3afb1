//go:build rig

package rig

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// receiveMessages serves a webhook on the client. The result returns the bodies so far, one on each line.
func receiveMessages(t *testing.T) (received func() string) {
	var mu sync.Mutex
	var bodies strings.Builder
	listener, err := network.Listen(t.Context(), network.Client, ":8080")
	rigtest.Must(t, err)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body) // A partial body matches no pattern.
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(&bodies, "%s\n", body)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return bodies.String()
	}
}

func TestWebhookFollowsAFloatingAddress(t *testing.T) {
	p := pool{rigtest.New(t)}
	p.PatchPool(t, `{"spec":{"notify":{"url":"http://192.168.11.10:8080/","activeServers":"Enabled","stateInterval":"5s"}}}`)
	received := receiveMessages(t)
	await := func(pattern string) {
		t.Helper()
		rigtest.Eventually(t, time.Minute, func() error {
			if !regexp.MustCompile(pattern).MatchString(received()) {
				return fmt.Errorf("no message matches %s:\n%s", pattern, received())
			}
			return nil
		})
	}
	p.AddDirector(t)
	p.AddDirector(t)
	vs := &v1alpha1.VirtualServer{Namespace: metav1.NamespaceDefault}
	rigtest.Decode(t, rigtest.FloatingSample, vs)
	p.Create(t, vs)
	const addresses = `.*"addresses":\["` + floatingVIP + `"\]`
	await(`"reason":"Accepted"` + addresses)
	await(`"reason":"CurrentState"` + addresses + `.*"server":"` + rigtest.RS1IP)
	active := p.settle(t)

	defer p.StopAPI(t)()
	rigtest.Must(t, network.Cut(t.Context(), network.RS1, network.All))
	const move = `"server":"` + rigtest.RS2IP + `","previous":"` + rigtest.RS1IP
	await(`"reason":"ActiveServerChanged".*` + move)
	await(`"reason":"CurrentState".*"server":"` + rigtest.RS2IP)
	time.Sleep(21 * time.Second) // A successor would repeat a more recent move.
	active.PowerOff(t)
	await(move + `(?s:.*)"reason":"Active"` + addresses)
	time.Sleep(2 * time.Second)
	if count := strings.Count(received(), move); count != 1 {
		t.Errorf("the move was reported %d times:\n%s", count, received())
	}
}
