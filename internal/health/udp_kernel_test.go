//go:build kernel

package health_test

import (
	"context"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

func TestUDPCheckOfADeadHost(t *testing.T) {
	const port = 514
	network := netlab.NewNetwork(t)
	director, server := network.Host("192.168.60.1/24", "fd60::1/64"), network.Host("192.168.60.2/24", "fd60::2/64")
	// ARP and NDP then fail after 0.3 s instead of 3 s.
	director.SetSysctl("ipv4/neigh/eth0/retrans_time_ms", "100")
	director.SetSysctl("ipv6/neigh/eth0/retrans_time_ms", "100")
	var silent net.PacketConn
	if err := server.Do(func() (err error) {
		silent, err = net.ListenUDP("udp", &net.UDPAddr{Port: port})
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	for _, tc := range []struct {
		name, address string
		setting       v1alpha1.OnUnreachable
		want          string
	}{
		{"dead IPv4 host", "192.168.60.3", v1alpha1.OnUnreachableFail, "host unreachable"},
		{"dead IPv6 host", "fd60::3", v1alpha1.OnUnreachableFail, "host unreachable"},
		{"silent IPv4 server", "192.168.60.2", v1alpha1.OnUnreachableFail, ""},
		{"silent IPv6 server", "fd60::2", v1alpha1.OnUnreachableFail, ""},
		{"dead IPv4 host by default", "192.168.60.4", "", "host unreachable"},
		{"dead IPv6 host by default", "fd60::4", "", "host unreachable"},
		{"silent server by default", "192.168.60.2", "", ""},
		{"ignored dead host", "192.168.60.5", v1alpha1.OnUnreachableIgnore, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			kind, params, err := health.Parse(&v1alpha1.HealthCheck{
				Type: v1alpha1.HealthCheckUDP, UDP: &v1alpha1.UDPCheck{Reply: v1alpha1.UDPReplyOptional, OnUnreachable: tc.setting},
			})
			if err != nil {
				t.Fatal(err)
			}
			// A probe that passes takes its whole timeout.
			timeout := 10 * time.Second
			if tc.want == "" {
				timeout = 700 * time.Millisecond
			}
			var got string
			if err := director.Do(func() error {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				target := health.Target{Type: kind, Addr: netip.MustParseAddr(tc.address), Port: port, Params: params}
				if _, err := health.Standard()[kind].Check(ctx, target); err != nil {
					got = err.Error()
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			if got != tc.want {
				t.Errorf("the check failed with %q, want %q", got, tc.want)
			}
		})
	}
}
