package ipvs

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// sampleTable is in the format of procTable.
const sampleTable = `IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port Forward Weight ActiveConn InActConn
TCP  C0000201:0050 wrr  
  -> C0000216:0050      Route   1      0          0         
  -> C0000215:0050      Route   3      7          12        
UDP  C0000201:0035 rr ops persistent 300 FFFFFFFF
TCP  [2001:0db8:0000:0000:0000:0000:0000:0001]:01BB wrr 
  -> [2001:0db8:0000:0000:0000:0000:0000:0015]:0050      Route   1      0          0         
FWM  4C000007 wrr 
  -> C0000216:0050      Route   1      0          0         
FWM  00000009 rr 
`

func digest(table string) map[netstate.Key]uint64 {
	sums := map[netstate.Key]uint64{}
	err := digestTable(sums, tableSeed, strings.NewReader(table), func(mark uint32) (netstate.ServiceKey, bool) {
		return netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.7")}}, mark == 0x4c000007
	})
	if err != nil {
		panic(err)
	}
	return sums
}

var tableSeed = maphash.MakeSeed()

func TestDigestsChangeOnlyForTheAffectedKey(t *testing.T) {
	v4, v6 := netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, netstate.Key{Addr: netip.MustParseAddr("2001:db8::1")}
	marked := netstate.Key{Addr: netip.MustParseAddr("192.0.2.7")}
	before := digest(sampleTable)
	if len(before) != 3 {
		t.Errorf("digests = %v, want three keys", before)
	}
	for _, test := range []struct {
		name, from, to string
		changed        []netstate.Key
	}{
		{"connections", "7          12 ", "9          1  ", nil},
		{"a weight", "Route   3", "Route   2", []netstate.Key{v4}},
		{"a scheduler", ":0050 wrr  \n", ":0050 rr  \n", []netstate.Key{v4}},
		{"persistence", "persistent 300", "persistent 60", []netstate.Key{v4}},
		{"a deleted destination", "  -> C0000215:0050      Route   3      7          12        \n", "", []netstate.Key{v4}},
		{"a deleted IPv6 service", "TCP  [2001:0db8:0000:0000:0000:0000:0000:0001]:01BB wrr \n", "", []netstate.Key{v6, v4}},
		{"a marked service", "FWM  4C000007 wrr", "FWM  4C000007 rr", []netstate.Key{marked}},
		{"a foreign mark", "FWM  00000009 rr", "FWM  00000009 wrr", nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			if !strings.Contains(sampleTable, test.from) {
				t.Fatalf("the table has no %q", test.from)
			}
			after := digest(strings.Replace(sampleTable, test.from, test.to, 1))
			want := maps.Clone(before)
			for _, key := range test.changed {
				if after[key] == before[key] {
					t.Errorf("the digest of %s is the same", key)
				}
				want[key] = after[key]
				if after[key] == 0 {
					delete(want, key)
				}
			}
			if !maps.Equal(want, after) {
				t.Errorf("digests = %v, want %v: another key changed", after, want)
			}
		})
	}
}

func TestDestinationOrderAffectsOnlyMaglevDigests(t *testing.T) {
	const one, other = "-> C0000215:0050 Route 1 0 0\n", "-> C0000216:0050 Route 1 0 0\n"
	for scheduler, counts := range map[string]bool{"mh": true, "wrr": false} {
		service := "TCP C0000201:0050 " + scheduler + "\n"
		if same := maps.Equal(digest(service+one+other), digest(service+other+one)); same == counts {
			t.Errorf("with %s both orders have the same digest: %t", scheduler, same)
		}
	}
}

func FuzzDigestIPVS(f *testing.F) {
	f.Add(sampleTable)
	f.Add("FWM\nTCP  zz:0050 rr\n->\n  -> a b")
	f.Fuzz(func(t *testing.T, table string) {
		if got := digest(table); !maps.Equal(got, digest(table)) {
			t.Errorf("the digests are not deterministic: %v", got)
		}
	})
}
