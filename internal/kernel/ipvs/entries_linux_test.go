package ipvs

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	libipvs "github.com/moby/ipvs"
	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestAMissingDestinationCausesASecondDump(t *testing.T) {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}
	dest := func(last byte) *libipvs.Destination {
		return &libipvs.Destination{Address: []byte{10, 0, 0, last}, Port: 80, ConnectionFlags: libipvs.ConnFwdDirectRoute, Weight: 1}
	}
	key := func(last byte) netstate.DestinationKey {
		return netstate.DestinationKey{Service: service, Addr: netip.AddrFrom4([4]byte{10, 0, 0, last}), Port: 80}
	}
	cases := map[string]struct {
		known     int
		dumps     [][]*libipvs.Destination
		want      []byte
		wantDumps int
	}{
		"the first dump is complete":   {2, [][]*libipvs.Destination{{dest(1), dest(2)}}, []byte{1, 2}, 1},
		"the first dump misses one":    {2, [][]*libipvs.Destination{{dest(1)}, {dest(1), dest(2)}}, []byte{1, 2}, 2},
		"each dump misses another one": {2, [][]*libipvs.Destination{{dest(1)}, {dest(2)}}, []byte{1, 2}, 2},
		"both dumps miss one":          {2, [][]*libipvs.Destination{{dest(1)}, {dest(1)}}, []byte{1}, 2},
		"an unexpected destination":    {0, [][]*libipvs.Destination{{dest(3)}}, []byte{3}, 1},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			h := newFakeHandle()
			dumps := 0
			h.destinations = func() ([]*libipvs.Destination, error) {
				dumps++
				return tc.dumps[dumps-1], nil
			}
			c := &Table{conn: connWith(h)}
			found, _, err := c.readDestinations(t.Context(), service, tc.known)
			if err != nil {
				t.Fatal(err)
			}
			if dumps != tc.wantDumps {
				t.Errorf("%d dumps, want %d", dumps, tc.wantDumps)
			}
			if len(found) != len(tc.want) {
				t.Errorf("found %v, want %v", found, tc.want)
			}
			for _, last := range tc.want {
				if _, ok := found[key(last)]; !ok {
					t.Errorf("%s is missing", key(last))
				}
			}
		})
	}
}

func TestServicesMergesTwoDumps(t *testing.T) {
	service := func(port uint16) *libipvs.Service {
		return &libipvs.Service{AddressFamily: unix.AF_INET, Address: []byte{192, 0, 2, 1}, Protocol: 6, Port: port}
	}
	h := newFakeHandle()
	dumps := 0
	h.services = func() ([]*libipvs.Service, error) {
		dumps++
		return [][]*libipvs.Service{{service(80)}, {service(443)}}[dumps-1], nil
	}
	c := &Table{conn: connWith(h)}
	found, err := c.Services(t.Context(), func(netstate.Key) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	if len(found) != 2 {
		t.Errorf("found %v, want both", found)
	}
}

// An earlier process assigned the mark, and the guard no longer lists it.
func TestServicesRecognizesAMarkedPredecessor(t *testing.T) {
	marked := markedPort(80)
	plain := marked
	plain.Marked = false
	stray := &libipvs.Service{AddressFamily: unix.AF_INET, FWMark: firstMark(marked), SchedName: "rr"}
	h := newFakeHandle()
	h.services = func() ([]*libipvs.Service, error) {
		return []*libipvs.Service{
			stray, toService(plain, netstate.Service{}),
			{AddressFamily: unix.AF_INET, FWMark: firstMark(markedPort(81))}, // has no unmarked successor
			{AddressFamily: unix.AF_INET, FWMark: 9},                         // foreign
		}, nil
	}
	c := &Table{conn: connWith(h)}
	ours := func(k netstate.Key) bool { return k == plain.Key }
	for range 2 {
		found, err := c.Services(t.Context(), ours)
		if err != nil {
			t.Fatal(err)
		}
		if len(found) != 2 || found[marked].Scheduler != "rr" {
			t.Errorf("found %v, want %s and %s", found, plain, marked)
		}
	}
	if got := c.toService(marked, netstate.Service{}).FWMark; got != stray.FWMark {
		t.Errorf("the service has mark %#x, want %#x", got, stray.FWMark)
	}
}

func TestNetmasks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for family, longest := range map[uint16]int{unix.AF_INET: 32, unix.AF_INET6: 128} {
			bits := rapid.IntRange(1, longest).Draw(t, "bits")
			if got := fromNetmask(family, toNetmask(family, bits)); int(got) != bits {
				t.Fatalf("a prefix of %d comes back as %d", bits, got)
			}
		}
	})
	// The mask is in network byte order: /24 is 0x00ffffff on a little-endian host.
	if got := toNetmask(unix.AF_INET, 32); got != 0xffffffff {
		t.Errorf("/32 = %#x", got)
	}
}

func TestTheKernelsHashedFlagIsIgnored(t *testing.T) {
	key := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}
	want := netstate.Service{
		Scheduler: "sh", Flags: netstate.Port, OnePacket: true, Persistence: 300 * time.Second, PersistencePrefix: 24,
	}
	listed := toService(key, want)
	listed.Flags |= 0x2 // IP_VS_SVC_F_HASHED, which the kernel sets on every service
	gotKey, got := fromService(listed)
	if gotKey != key {
		t.Errorf("key %v, want %v", gotKey, key)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("service (-want +got):\n%s", diff)
	}
}
