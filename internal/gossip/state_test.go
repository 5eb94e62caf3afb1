package gossip

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

func example() stateMessage {
	return stateMessage{
		State: State{
			Node: "lb-1", Instance: "0b9f", MAC: "02:00:00:00:00:0b",
			Candidacy: liveness.Candidacy{Candidate: true, Cordoned: true, Priority: -3}, APIReachable: true,
			Claims: []Claim{{Group: 0, Epoch: 7, Confirmed: true}, {Group: 31, Epoch: 1 << 40, Yielding: true}},
		},
		Sequence: sequence{Started: 1764300000000000000, Number: 12}, Interval: activeInterval,
	}
}

// versionOne is a state as the first version encodes it. It must stay readable for rolling updates.
const versionOne = "\x08\x01\x12\x04lb-1\x1a\x040b9f\x20\x80\x80\xe3\xc9\x89\xb0\x83\xbe\x18\x28\x0c\x30\x32\x38\x15\x40\x05" +
	"J\x1102:00:00:00:00:0bR\x04\x10\x07\x18\x01R\x0b\x08\x1f\x10\x80\x80\x80\x80\x80\x20\x18\x02"

func TestStateVersionOneCompatibility(t *testing.T) {
	got, err := decodeState([]byte(versionOne))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(example(), got); diff != "" {
		t.Errorf("decodeState() (-want +got):\n%s", diff)
	}
	encoded, err := encodeState(example())
	if err != nil || string(encoded) != versionOne {
		t.Errorf("encodeState() = %q, %v", encoded, err)
	}
}

func messages() *rapid.Generator[stateMessage] {
	name := rapid.StringMatching(`[a-z0-9.-]{1,253}`)
	return rapid.Custom(func(t *rapid.T) stateMessage {
		m := stateMessage{
			State: State{
				Node: name.Draw(t, "node"), Instance: name.Draw(t, "instance"), MAC: rapid.SampledFrom([]string{"", "02:00:00:00:00:0b"}).Draw(t, "mac"),
				Candidacy: liveness.Candidacy{
					Candidate: rapid.Bool().Draw(t, "candidate"), Impaired: rapid.Bool().Draw(t, "impaired"),
					Cordoned: rapid.Bool().Draw(t, "cordoned"), Cold: rapid.Bool().Draw(t, "cold"),
					Excluded: rapid.Bool().Draw(t, "excluded"), Priority: rapid.Int32().Draw(t, "priority"),
				},
				APIReachable: rapid.Bool().Draw(t, "api"),
			},
			Sequence: sequence{
				Started: rapid.Int64Min(1).Draw(t, "started"), Number: rapid.Uint64Min(1).Draw(t, "number"),
				Leaving: rapid.Bool().Draw(t, "leaving"),
			},
			Interval: time.Duration(rapid.IntRange(1, 5000).Draw(t, "every")) * time.Millisecond,
		}
		for group := range MaxGroups {
			if rapid.Bool().Draw(t, "claims") {
				m.Claims = append(m.Claims, Claim{
					Group: group, Epoch: rapid.Int64Min(0).Draw(t, "epoch"),
					Confirmed: rapid.Bool().Draw(t, "confirmed"), Yielding: rapid.Bool().Draw(t, "yielding"),
				})
			}
		}
		if rapid.Bool().Draw(t, "has directors") {
			m.Directors = []MAC{}
			for range rapid.IntRange(0, MaxDirectors).Draw(t, "directors") {
				m.Directors = append(m.Directors, MAC{2, 0, 0, rapid.Byte().Draw(t, "mac"), 0, byte(len(m.Directors))})
			}
			slices.SortFunc(m.Directors, MAC.compare)
		}
		return m
	})
}

func TestLargestStateFitsPacket(t *testing.T) {
	m := stateMessage{
		State: State{
			Node: strings.Repeat("n", maxName), Instance: strings.Repeat("i", maxName), MAC: strings.Repeat("0", maxMAC),
			Candidacy: liveness.Candidacy{
				Candidate: true, Impaired: true, Cordoned: true, Cold: true, Excluded: true, Priority: math.MinInt32,
			}, APIReachable: true,
		},
		Sequence: sequence{Started: math.MaxInt64, Number: math.MaxUint64, Leaving: true}, Interval: maxInterval,
	}
	for group := range MaxGroups {
		m.Claims = append(m.Claims, Claim{Group: group, Epoch: math.MaxInt64, Confirmed: true, Yielding: true})
	}
	for i := range MaxDirectors {
		m.Directors = append(m.Directors, MAC{byte(i)})
	}
	m.Reaches = []Reach{{MAC: MAC{1}}, {MAC: MAC{2}, Drops: true}}
	encoded, err := encodeState(m)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := decodeState(encoded); err != nil {
		t.Errorf("of %d bytes: %v", len(encoded), err)
	}
}

func TestReachesRoundTrip(t *testing.T) {
	want := example()
	want.Retractions = 3
	want.Heartbeat = 10 * time.Millisecond
	want.Reaches = []Reach{{MAC: MAC{1}}, {MAC: MAC{2}, Drops: true}}
	encoded, err := encodeState(want)
	if err != nil {
		t.Fatal(err)
	}
	got, err := decodeState(encoded)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("decodeState(), %v (-want +got):\n%s", err, diff)
	}
	if got.equal(example().State) {
		t.Error("equal() ignores Reaches")
	}
	want.Reaches = slices.Repeat(want.Reaches, MaxReaches)
	if _, err := encodeState(want); err == nil {
		t.Error("encodeState() accepted duplicate entries")
	}
	for name, text := range map[string]string{"truncated": "123456", "duplicate": "12345671234567", "unsorted": "22345671234567"} {
		if _, err := decodeState(protowire.AppendString(protowire.AppendTag([]byte(versionOne), fieldReaches, protowire.BytesType), text)); err == nil {
			t.Errorf("%s: decodeState() accepted it", name)
		}
	}
}

func TestStateRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := messages().Draw(t, "message")
		encoded, err := encodeState(want)
		if err != nil {
			t.Fatal(err)
		}
		got, err := decodeState(encoded)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("decodeState() (-want +got):\n%s", diff)
		}
		if !got.equal(want.State) {
			t.Fatal("the decoded state is not equal to the original")
		}
		// The label and encryption add less than 110 bytes.
		if len(encoded) > packetSize-110 {
			t.Fatalf("the message has %d bytes", len(encoded))
		}
	})
}

func TestStateIgnoresUnknownFields(t *testing.T) {
	encoded, _ := encodeState(example())
	later := protowire.AppendString(protowire.AppendTag(encoded, 99, protowire.BytesType), "a future field")
	later = protowire.AppendFixed64(protowire.AppendTag(later, 100, protowire.Fixed64Type), 1)
	inner := protowire.AppendVarint(protowire.AppendTag([]byte{0x08, 0x1f}, 50, protowire.VarintType), 5)
	later = bytes.Replace(later, []byte("R\x0b\x08\x1f"), append([]byte{'R', byte(0x0b + len(inner) - 2)}, inner...), 1)
	later = bytes.Replace(later, []byte("\x38\x15"), []byte("\x38\x95\x08"), 1) // an unknown flag
	got, err := decodeState(later)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(example(), got); diff != "" {
		t.Errorf("decodeState() (-want +got):\n%s", diff)
	}
	// An incompatible message declares its minimum version.
	if _, err := decodeState(append([]byte{0x08, currentVersion + 1}, encoded[2:]...)); !errors.Is(err, errNewer) {
		t.Errorf("decodeState() = %v, want errNewer", err)
	}
}

func TestInvalidStateIsRejected(t *testing.T) {
	encoded, _ := encodeState(example())
	for name, buf := range map[string][]byte{
		"empty":                 nil,
		"garbage":               []byte("GET / HTTP/1.1\r\n\r\n"),
		"truncated":             encoded[:len(encoded)/2],
		"duplicate field":       append(bytes.Clone(encoded), 0x08, 0x01),
		"name is a number":      append([]byte{0x10, 0x01}, encoded[8:]...),
		"no name":               append([]byte{0x12, 0x00}, encoded[8:]...),
		"name is not UTF-8":     bytes.Replace(encoded, []byte("lb-1"), []byte("lb-\xff"), 1),
		"group out of range":    bytes.Replace(encoded, []byte("\x08\x1f"), []byte("\x08\x20"), 1),
		"duplicate group":       append(bytes.Clone(encoded), "R\x02\x08\x1f"...),
		"negative epoch":        append(bytes.Clone(encoded[:len(encoded)-13]), "R\x0b\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"...),
		"truncated MAC address": append(bytes.Clone(encoded), "j\x03abc"...),
		"no number":             bytes.Replace(encoded, []byte("\x28\x0c"), []byte("\x28\x00"), 1),
		"interval too long":     bytes.Replace(encoded, []byte("\x30\x32"), []byte("\x30\xff\xff\xff\x7f"), 1),
		"too large":             protowire.AppendString(protowire.AppendTag(bytes.Clone(encoded), 99, protowire.BytesType), strings.Repeat("a", maxBytes)),
	} {
		t.Run(name, func(t *testing.T) {
			if m, err := decodeState(buf); err == nil {
				t.Errorf("decodeState() = %+v, want an error", m)
			}
		})
	}
	for name, change := range map[string]func(*stateMessage){
		"no instance":            func(m *stateMessage) { m.Instance = "" },
		"claims out of order":    func(m *stateMessage) { m.Claims[0].Group = 31 },
		"negative epoch":         func(m *stateMessage) { m.Claims[0].Epoch = -1 },
		"directors out of order": func(m *stateMessage) { m.Directors = []MAC{{2}, {1}} },
		"duplicate director":     func(m *stateMessage) { m.Directors = []MAC{{2}, {2}} },
		"too many directors":     func(m *stateMessage) { m.Directors = make([]MAC, MaxDirectors+1) },
		"a long MAC":             func(m *stateMessage) { m.MAC = strings.Repeat("0", maxMAC+1) },
	} {
		m := example()
		change(&m)
		if m.validate() == nil {
			t.Errorf("%s: validate() accepted it", name)
		} else if _, err := encodeState(m); err == nil {
			t.Errorf("%s: encodeState() accepted it", name)
		}
	}
}

func TestUnbundleStopsAtMalformedEntry(t *testing.T) {
	want := [][]byte{[]byte("one"), {}, []byte("three")}
	buf := bundle(want)
	if got := unbundle(buf); !cmp.Equal(want, got) {
		t.Errorf("unbundle() = %q", got)
	}
	if got := unbundle(buf[:len(buf)-1]); !cmp.Equal(want[:2], got) {
		t.Errorf("unbundle() of a part = %q", got)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(versionOne))
	f.Add([]byte("\x08\x02"))
	f.Add(bytes.Repeat([]byte{0xff}, 20))
	f.Fuzz(func(t *testing.T, buf []byte) {
		m, err := decodeState(buf)
		if err != nil {
			return
		}
		encoded, err := encodeState(m)
		if err != nil {
			t.Fatalf("cannot encode a decoded message: %v", err)
		}
		again, err := decodeState(encoded)
		if err != nil || !cmp.Equal(m, again) {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
		unbundle(buf)
	})
}

func TestUnservedKeepsUnknownApartFromEmpty(t *testing.T) {
	for _, want := range [][]AddressHash{nil, {}, {2, 1 << 31}} {
		m := example()
		m.Servers.Unserved = want
		m.Servers.SilentHosts = []AddressHash{4}
		m.Servers.AnsweringHosts = []AddressHash{6, 8}
		encoded, encodeErr := encodeState(m)
		got, err := decodeState(encoded)
		if err := errors.Join(encodeErr, err); err != nil || !cmp.Equal(got.Servers.Unserved, want) || !got.equal(m.State) {
			t.Errorf("got %#v and %v, want %#v", got.State, err, m.State)
		}
	}
}
