package selftest

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"
)

// One address refuses connections, one stays silent, and one starts answering late.
func TestProbeReturnsUnansweredAddresses(t *testing.T) {
	ctx, done := context.WithCancel(t.Context())
	free := func() string {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close() //nolint:errcheck // only its address is used
		return listener.Addr().String()
	}
	unanswered, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer unanswered.Close() //nolint:errcheck // nothing was written
	refuses, answers := free(), free()
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, answers) }()
	long, stop := context.WithTimeout(ctx, 2*connTimeout)
	defer stop()
	if missing := Probe(long, []string{answers}); len(missing) > 0 {
		t.Errorf("%v does not answer", missing)
	}
	short, stopShort := context.WithTimeout(ctx, time.Second)
	defer stopShort()
	got, want := Probe(short, []string{refuses, answers, unanswered.Addr().String()}), []string{refuses, unanswered.Addr().String()}
	if !slices.Equal(got, want) {
		t.Errorf("unanswered = %v, want %v", got, want)
	}
	done()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestDiagnose(t *testing.T) {
	nodes := []string{"a", "b", "c"}
	for name, tc := range map[string]struct {
		missing map[string][]string
		want    string
	}{
		"all answer": {want: successMessage},
		"replies of one node are lost": {
			missing: map[string][]string{"a": {"b"}, "c": {"b"}},
			want: "Replies from pods on b do not reach a, c. Check that no firewall or port security " +
				"keeps b from sending with the Service's address as the source.\n",
		},
		"one node reaches no server": {
			missing: map[string][]string{"a": nodes},
			want:    "Pods on a get no reply from any node. Check that their network lets them connect to the Service's address.\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := diagnose(nodes, tc.missing); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}
