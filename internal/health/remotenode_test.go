package health

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestRemoteNodeCheck(t *testing.T) {
	const (
		up           = "up"
		down         = "down"
		inconclusive = "inconclusive"
	)
	silence, refusal := context.DeadlineExceeded, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for name, tc := range map[string]struct {
		attempts []error
		want     string
	}{
		"the host accepts":                {[]error{nil}, up},
		"the host refuses":                {[]error{refusal}, up},
		"a firewall drops all probes":     {[]error{silence, silence}, inconclusive},
		"the host stops responding":       {[]error{refusal, silence}, down},
		"a router reports it unreachable": {[]error{nil, &net.OpError{Err: syscall.EHOSTUNREACH}}, down},
		"the director has no descriptors": {[]error{nil, &net.OpError{Err: syscall.EMFILE}}, inconclusive},
	} {
		t.Run(name, func(t *testing.T) {
			var next error
			check := &RemoteNodeCheck{Dial: func(context.Context, string, string) (net.Conn, error) {
				if next != nil {
					return nil, next
				}
				here, _ := net.Pipe()
				return here, nil
			}}
			var err error
			for _, next = range tc.attempts {
				_, err = check.Check(t.Context(), Target{Type: RemoteNode, Addr: netip.MustParseAddr("192.0.2.31"), Port: 7960})
			}
			got := down
			switch {
			case err == nil:
				got = up
			case errors.Is(err, ErrInconclusive):
				got = inconclusive
			}
			if got != tc.want {
				t.Errorf("%s (%v), want %s", got, err, tc.want)
			}
		})
	}
}

func TestRemoteNodeCheckForgetsFormerNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var result error = syscall.ECONNREFUSED
		check := &RemoteNodeCheck{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, result }}
		isInconclusive := func(node netip.Addr) bool {
			_, err := check.Check(t.Context(), Target{Type: RemoteNode, Addr: node, Port: 7960})
			return errors.Is(err, ErrInconclusive)
		}
		dead, replaced := netip.MustParseAddr("192.0.2.31"), netip.MustParseAddr("192.0.2.32")
		isInconclusive(dead)
		isInconclusive(replaced)
		result = context.DeadlineExceeded
		for range 24 * 60 {
			time.Sleep(time.Minute)
			if isInconclusive(dead) {
				t.Fatal("a node that is still checked has been forgotten")
			}
		}
		if !isInconclusive(replaced) {
			t.Error("a new node behind a firewall fails, because its predecessor has responded")
		}
		result = syscall.ECONNREFUSED
		isInconclusive(replaced.Next())
		if len(check.checkedAt) != 2 {
			t.Errorf("the check remembers %v, want the two current nodes", check.checkedAt)
		}
	})
}
