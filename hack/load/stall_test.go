package load

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestMaxStallExcusesOnlyDelaysWithoutPacketLoss(t *testing.T) {
	for name, tc := range map[string]struct {
		maxStall          time.Duration
		loseSYN, wantFail bool
	}{
		"a stalled server":                  {maxStall: time.Minute},
		"a stalled server without MaxStall": {wantFail: true},
		"a lost SYN":                        {maxStall: time.Minute, loseSYN: true, wantFail: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			defer server.Close()
			if tc.loseSYN {
				fillBacklog(t, server.Listener.(*net.TCPListener))
			}
			r := &Recorder{options: Options{
				Address: server.Listener.Addr().String(), Timeout: 50 * time.Millisecond, MaxStall: tc.maxStall, Dial: new(net.Dialer).DialContext,
			}}
			done := make(chan struct{})
			go func() { r.request(t.Context()); close(done) }()
			time.Sleep(1500 * time.Millisecond)
			server.Start()
			<-done
			if got := r.results[0]; (got.Err != nil) != tc.wantFail {
				t.Errorf("the request took %s with the error %v, want a failure = %t", got.Took, got.Err, tc.wantFail)
			}
		})
	}
}

// fillBacklog makes the kernel drop SYNs until the listener accepts a connection.
func fillBacklog(t *testing.T, listener *net.TCPListener) {
	t.Helper()
	raw, err := listener.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if controlErr := raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), 0) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
}
