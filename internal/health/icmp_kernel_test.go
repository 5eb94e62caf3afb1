//go:build kernel

package health_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

func TestICMPCheck(t *testing.T) {
	network := netlab.NewNetwork(t)
	director, server := network.Host("192.168.60.1/24", "fd60::1/64"), network.Host("192.168.60.2/24", "fd60::2/64")
	checkOnce := func(address string, timeout time.Duration) error {
		return director.Do(func() error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, err := health.Standard()[health.ICMP].Check(ctx, health.Target{Type: health.ICMP, Addr: netip.MustParseAddr(address)})
			return err
		})
	}
	for _, address := range []string{"192.168.60.2", "fd60::2"} {
		if err := checkOnce(address, 10*time.Second); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
	server.SetSysctl("ipv4/icmp_echo_ignore_all", "1")
	if err := checkOnce("192.168.60.2", 50*time.Millisecond); err == nil || errors.Is(err, health.ErrInconclusive) {
		t.Errorf("check of a silent host = %v, want a failure", err)
	}
	started := time.Now()
	err := director.Do(func() error {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		time.AfterFunc(200*time.Millisecond, cancel)
		_, err := health.Standard()[health.ICMP].Check(ctx, health.Target{Type: health.ICMP, Addr: netip.MustParseAddr("192.168.60.2")})
		return err
	})
	if err == nil || time.Since(started) > 10*time.Second {
		t.Errorf("a canceled check returned %v after %s", err, time.Since(started))
	}
}
