package syncwire

import (
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var sameAddresses = cmpopts.EquateComparable(netip.AddrPort{})

func record(protocol netstate.Protocol, client, vip, server string) Record {
	return Record{Flow: Flow{protocol, netip.MustParseAddrPort(client), netip.MustParseAddrPort(vip)}, Server: netip.MustParseAddrPort(server)}
}

var (
	connection4 = record(netstate.TCP, "198.51.100.1:1024", "192.0.2.1:80", "10.0.0.7:8080")
	connection6 = record(netstate.UDP, "[2001:db8::9]:1024", "[2001:db8::1]:53", "[fd00::7]:53")
)

// Directors of different versions exchange these bytes.
func TestWireFormat(t *testing.T) {
	r := connection4
	r.Flags, r.State, r.Mark, r.Timeout = Inactive|directRoute, 4, 0x4c010203, 120*time.Second
	target := Target{r.Protocol, r.VIP, r.Server}.Record()
	m := Message{Records: []Record{r}, Note: Note{Kind: Last, Groups: 5, Pass: 6, Number: 7, Targets: []Record{target}}}
	want := strings.ReplaceAll("00 09 0064 01 01 0000"+
		"00 06 0024 00000103 0004 0400 0050 1f90 4c010203 00000078 c6336401 c0000201 0a000007"+
		"4c560000 06 000000 00000005 00000006 00000007"+
		"00 06 0024 00000000 0000 0000 0050 1f90 00000000 00000000 c0000201 c0000201 0a000007", " ", "")
	data := m.Encode(9)
	if got := hex.EncodeToString(data); got != want {
		t.Errorf("Encode() = %s, want %s", got, want)
	}
	if diff := cmp.Diff(m, Decode(data, 9), sameAddresses); diff != "" {
		t.Errorf("Decode() (-want +got):\n%s", diff)
	}
	if other := Decode(data, 8); other.Records != nil || other.Note.Kind != 0 {
		t.Errorf("the message of another pool is read as %+v", other)
	}
}

func TestDecodeSkipsOptionsAndPadding(t *testing.T) {
	first := connection4
	first.Flags = sequenceOptions
	data := Message{Records: []Record{first, connection6}}.Encode(1)
	const end = headerSize + 36
	binary.BigEndian.PutUint16(data[headerSize+sizeOffset:], 36+26)
	data = slices.Concat(data[:end], make([]byte, 26+2), data[end:])
	if diff := cmp.Diff([]Record{connection4, connection6}, Decode(data, 1).Records, sameAddresses); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestDecodeKeepsTheWholeRecordsOfATruncatedMessage(t *testing.T) {
	data := Message{Records: []Record{connection4, connection4}, Note: Note{Kind: Last}}.Encode(1)
	for size := range len(data) {
		m := Decode(slices.Clip(data[:size]), 1)
		if want := max(size-headerSize, 0) / 36; len(m.Records) != want || m.Note.Kind != 0 {
			t.Errorf("%d bytes are read as %+v, want %d records and no note", size, m, want)
		}
	}
}

func TestBatchesFitIntoTheSmallestMTU(t *testing.T) {
	records := slices.Concat(slices.Repeat([]Record{connection4}, 40), slices.Repeat([]Record{connection6}, 40))
	var sizes []int
	for _, batch := range Batches(records) {
		sizes = append(sizes, len(Message{Records: batch, Note: Note{Kind: Part}}.Encode(1)))
	}
	if want := []int{1216, 1216, 1180, 820}; !slices.Equal(sizes, want) {
		t.Errorf("the messages have %v bytes, want %v", sizes, want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Message{Records: []Record{connection4, connection6}, Note: Note{Kind: Query, Targets: []Record{connection6}}}.Encode(7))
	f.Fuzz(func(t *testing.T, data []byte) {
		m := Decode(data, 7)
		if diff := cmp.Diff(m, Decode(m.Encode(7), 7), sameAddresses); diff != "" {
			t.Errorf("the message is read back differently (-first +second):\n%s", diff)
		}
	})
}
