//go:build kernel

package guard_test

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var guardTable = &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet}

func (f *limitFixture) clientLimit(total, perClient uint32) netstate.GuardKey {
	k := f.limit(total)
	k.Limit.PerClient = perClient
	return k
}

// attempt returns a SYN, a datagram or an INIT from a numbered client. With IPv6, each port also has its own address.
func (f *limitFixture) attempt(client, port int) []byte {
	const length = 20
	transport := map[netstate.Protocol][length]byte{
		netstate.TCP: {12: 0x50, 13: 0x02}, netstate.UDP: {5: length}, netstate.SCTP: {12: 1, 15: 8},
	}[f.port.Protocol]
	binary.BigEndian.PutUint16(transport[0:], uint16(port))
	binary.BigEndian.PutUint16(transport[2:], f.port.Port)
	protocol, high, low := byte(f.port.Protocol), byte(client>>8), byte(client)
	header := []byte{0: 0x45, 8: 64, 9: protocol, 12: 198, 13: 18, 14: high, 15: low}
	if f.port.VIP.Is6() {
		header = []byte{0: 0x60, 5: length, 6: protocol, 7: 64, 8: 0xfd, 14: high, 15: low, 16: byte(port), 23: 1}
	}
	return slices.Concat(header, f.port.VIP.AsSlice(), transport[:])
}

// admitted sends count packets, and returns how many the limit has let pass.
func (f *limitFixture) admitted(limit netstate.GuardKey, from *netlab.NS, count int, packet func(i int) []byte) int {
	f.t.Helper()
	family, to := unix.AF_INET6, unix.Sockaddr(&unix.SockaddrInet6{Addr: f.port.VIP.As16()})
	if f.port.VIP.Is4() {
		family, to = unix.AF_INET, &unix.SockaddrInet4{Addr: f.port.VIP.As4()}
	}
	before := f.dropped(limit)
	err := from.Do(func() error {
		fd, err := unix.Socket(family, unix.SOCK_RAW, unix.IPPROTO_RAW)
		for i := 0; i < count && err == nil; i++ {
			err = unix.Sendto(fd, packet(i), 0, to)
		}
		return errors.Join(err, unix.Close(fd))
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return count - int(f.dropped(limit)-before)
}

// wantLimited sends 200 attempts of one client, starting at a port.
func (f *limitFixture) wantLimited(limit netstate.GuardKey, from *netlab.NS, firstPort int) {
	f.t.Helper()
	began, rate := time.Now(), int(limit.Limit.PerClient)
	got := f.admitted(limit, from, 200, func(i int) []byte { return f.attempt(1, firstPort+i) })
	if most := rate + int(float64(rate)*time.Since(began).Seconds()); got < rate || got > most {
		f.t.Errorf("%d attempts of one client passed, want %d to %d", got, rate, most)
	}
}

func (f *limitFixture) nftables() *nftables.Conn {
	f.t.Helper()
	conn, err := nftables.New(nftables.WithNetNSFd(f.director.FD()))
	if err != nil {
		f.t.Fatal(err)
	}
	return conn
}

// limitObjects returns the sorted names of the chains and sets of all limits.
func (f *limitFixture) limitObjects() []string {
	f.t.Helper()
	chains, err := f.nftables().ListChains()
	if err != nil {
		f.t.Fatal(err)
	}
	names := f.flowSets()
	for _, chain := range chains {
		if strings.Contains(chain.Name, "limit-") {
			names = append(names, "chain "+chain.Name)
		}
	}
	slices.Sort(names)
	return names
}

func TestOneClientCannotUseUpTheLimit(t *testing.T) {
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		t.Run(protocol.String(), func(t *testing.T) {
			forEachFamily(t, func(t *testing.T, f *limitFixture) {
				f.port.Protocol = protocol
				limit := f.clientLimit(100, 10)
				f.change(add(f.port), add(limit))
				f.wantListed(limit)
				f.wantLimited(limit, f.client, 10000)
				if got := f.admitted(limit, f.client, 50, func(i int) []byte { return f.attempt(2+i, 10000) }); got != 50 {
					t.Errorf("%d of 50 other clients passed", got)
				}
			})
		})
	}
}

func TestClientLimitOfDelegatedServiceAppliesToEveryInterface(t *testing.T) {
	forEachFamily(t, func(_ *testing.T, f *limitFixture) {
		limit, proxied := f.clientLimit(1000, 10), f.port
		proxied.Proxied = true
		f.change(add(limit), add(proxied))
		f.wantLimited(limit, f.pod, 10000)
	})
}

func TestEditedClientLimitAppliesAtOnceAndKeepsFlows(t *testing.T) {
	forEachFamily(t, func(t *testing.T, f *limitFixture) {
		limits := []netstate.GuardKey{f.limit(1000), f.clientLimit(1000, 30), f.clientLimit(1000, 2), f.clientLimit(5000, 10)}
		openFlow := func(int) []byte { return f.attempt(1, 999) }
		f.change(add(limits[0]))
		f.admitted(limits[0], f.client, 1, openFlow)
		for i, next := range limits[1:] {
			f.change(del(limits[i]), add(next))
			f.wantListed(next)
			f.wantLimited(next, f.client, 10000+1000*i)
			if got := f.admitted(next, f.client, 50, openFlow); got != 50 {
				t.Errorf("%s: %d of 50 packets of an open flow passed", next, got)
			}
		}
		f.change(del(limits[len(limits)-1]))
		if names := f.limitObjects(); len(names) > 0 {
			t.Errorf("these outlast the limit: %v", names)
		}
	})
}

func TestForgedClientsDoNotFillTheSet(t *testing.T) {
	forEachFamily(t, func(t *testing.T, f *limitFixture) {
		limit := f.clientLimit(100, 10)
		f.change(add(limit))
		admitted := f.admitted(limit, f.client, 5000, func(i int) []byte { return f.attempt(i, 10000) })
		name := "per-client-10-limit-100-17-53-" + strings.ReplaceAll(f.port.VIP.String(), ":", "-")
		elements, err := f.nftables().GetSetElements(&nftables.Set{Table: guardTable, Name: name})
		if err != nil || len(elements) == 0 || len(elements) > admitted || admitted > 2500 {
			t.Errorf("%d admitted attempts left %d elements: %v", admitted, len(elements), err)
		}
	})
}

func TestNewProcessDeletesTheClientLimitsThatARollbackLeft(t *testing.T) {
	forEachFamily(t, func(t *testing.T, f *limitFixture) {
		kept := f.clientLimit(100, 10)
		f.change(add(kept))
		want := f.limitObjects()

		// Release 0.9.0 removes the port from the map, but does not know the name of its chain.
		left := f.clientLimit(100, 5)
		left.Port, left.Limit.Of.Number = 54, 54
		f.change(add(left))
		conn, set := f.nftables(), &nftables.Set{Table: guardTable, Name: map[bool]string{true: "limited4", false: "limited6"}[left.VIP.Is4()]}
		key := slices.Concat(left.VIP.AsSlice(), []byte{unix.IPPROTO_UDP, 0, 0, 0, 0, 54, 0, 0})
		if err := errors.Join(conn.SetDeleteElements(set, []nftables.SetElement{{Key: key}}), conn.Flush()); err != nil {
			t.Fatal(err)
		}

		f.guard.DeleteUnusedClientLimits()
		if diff := cmp.Diff(want, f.limitObjects()); diff != "" {
			t.Errorf("chains and sets (-want +got):\n%s", diff)
		}
		f.wantListed(kept)
	})
}
