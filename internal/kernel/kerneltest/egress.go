package kerneltest

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// SetEgress implements Kernel.
func (f *Fake) SetEgress(ctx context.Context, returns []netstate.EgressReturn) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.egress = slices.Clone(returns)
	return ctx.Err()
}

// Egress implements Kernel.
func (f *Fake) Egress(ctx context.Context) ([]netstate.EgressReturn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.egress), ctx.Err()
}

// SetEgress implements Kernel, without faults.
func (f *Faulty) SetEgress(ctx context.Context, returns []netstate.EgressReturn) error {
	return f.Kernel.SetEgress(ctx, returns)
}

// Egress implements Kernel, without faults.
func (f *Faulty) Egress(ctx context.Context) ([]netstate.EgressReturn, error) {
	return f.Kernel.Egress(ctx)
}

func readsEgress(t *testing.T, s *subject) {
	s.prepare(t)
	ports := func(vip string, last uint16, node string) netstate.EgressReturn {
		return netstate.EgressReturn{
			VIP: netip.MustParseAddr(vip), Ports: netstate.SourcePorts{First: 4096, Last: last}, Delivery: netip.MustParseAddr(node),
		}
	}
	for _, want := range [][]netstate.EgressReturn{
		{ports("192.0.2.1", 8191, "240.0.0.1"), ports("2001:db8::1", 65535, "100::1")},
		{ports("192.0.2.1", 5059, "240.0.0.1"), ports("2001:db8::1", 65535, "100::2")},
		nil,
	} {
		writeErr := s.SetEgress(context.Background(), want)
		got, err := s.Egress(context.Background())
		if err = errors.Join(writeErr, err); err != nil || !slices.Equal(got, want) {
			t.Fatalf("Egress() = %v, %v, want %v", got, err, want)
		}
	}
}
