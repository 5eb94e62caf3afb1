package health

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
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
