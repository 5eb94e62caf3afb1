package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"
)

var addr = cmpopts.EquateComparable(netip.Addr{})

// web returns the service on port 80 of the i-th VIP.
func web(i int) Service {
	vip := [4]byte{10}
	binary.BigEndian.PutUint16(vip[2:], uint16(i))
	return Service{VIP: netip.AddrFrom4(vip), Protocol: 6, Port: 80}
}

func healthExample() healthMessage {
	return healthMessage{
		Node: "lb-1", Started: 1764300000000000000, Number: 12, Reports: []HealthReport{
			{Service: web(1), Servers: 300, Down: "\x05"},
			{Service: Service{VIP: netip.MustParseAddr("fd00::1"), Protocol: 132, Port: 5060, Marked: true}},
		},
	}
}

// healthVersionOne is a health message in its first encoding. It must stay readable for rolling
// updates.
const healthVersionOne = "\x08\x02\x12\x04lb-1\x20\x80\x80\xe3\xc9\x89\xb0\x83\xbe\x18\x28\x0c\x58\x01" +
	"b\x10\n\x04\n\x00\x00\x01\x10\x06\x18\x50\x28\xac\x02\x32\x01\x05" +
	"b\x1a\n\x10\xfd\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x10\x84\x01\x18\xc4\x27\x20\x01"

func TestHealthVersionOneCompatibility(t *testing.T) {
	got, err := decodeHealth([]byte(healthVersionOne))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(healthExample(), got, addr); diff != "" {
		t.Errorf("decodeHealth() (-want +got):\n%s", diff)
	}
	encoded, err := encodeHealth(healthExample())
	if err != nil || len(encoded) != 1 || string(encoded[0]) != healthVersionOne {
		t.Errorf("encodeHealth() = %q, %v", encoded, err)
	}
}

func healthReportLists() *rapid.Generator[[]HealthReport] {
	one := rapid.Custom(func(t *rapid.T) HealthReport {
		vip := netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "IPv4")))
		if rapid.Bool().Draw(t, "six") {
			vip = netip.AddrFrom16([16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "IPv6")))
		}
		down := rapid.SliceOfN(rapid.Byte(), 0, MaxServers/8).Draw(t, "down")
		podsDown := rapid.SliceOfN(rapid.Byte(), 0, MaxServers/8-len(down)).Draw(t, "pods down")
		return HealthReport{
			Service: Service{vip, rapid.Uint8Min(1).Draw(t, "protocol"), rapid.Uint16().Draw(t, "port"), rapid.Bool().Draw(t, "marked")},
			Servers: rapid.Uint64().Draw(t, "servers"), Down: strings.TrimRight(string(down), "\x00"),
			Pods: rapid.Uint64Min(1).Draw(t, "pods"), PodsDown: strings.TrimRight(string(podsDown), "\x00"),
		}
	})
	return rapid.SliceOfN(one, 0, 40)
}

func TestHealthRoundTripOverSeveralPackets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := healthMessage{Node: strings.Repeat("n", maxName), Started: 1, Number: 7, Reports: healthReportLists().Draw(t, "reports")}
		messages, err := encodeHealth(want)
		if err != nil {
			t.Fatal(err)
		}
		var got []HealthReport
		for i, encoded := range messages {
			if messageKind, err := kindOf(encoded); err != nil || messageKind != kindHealth {
				t.Fatalf("kindOf() = %d, %v", messageKind, err)
			}
			m, err := decodeHealth(encoded)
			if err != nil {
				t.Fatalf("of %d bytes: %v", len(encoded), err)
			}
			if m.Number != want.Number+uint64(i) || m.Node != want.Node || m.Started != want.Started {
				t.Fatalf("message %d is %d of %s", i, m.Number, m.Node)
			}
			got = append(got, m.Reports...)
		}
		if diff := cmp.Diff(want.Reports, got, addr, cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("decodeHealth() (-want +got):\n%s", diff)
		}
		for _, v := range want.Reports {
			if len(v.encode())+3 > v.size() {
				t.Fatalf("the report has %d bytes, but size() = %d", len(v.encode()), v.size())
			}
		}
	})
}

func TestHealthMessageIsNotAState(t *testing.T) {
	if m, err := decodeState([]byte(healthVersionOne)); err == nil {
		t.Errorf("decodeState() = %+v", m)
	}
	if messageKind, err := kindOf([]byte(versionOne)); err != nil || messageKind != kindState {
		t.Errorf("kindOf() = %d, %v", messageKind, err)
	}
}

func TestHealthIgnoresUnknownFields(t *testing.T) {
	later := protowire.AppendFixed64(protowire.AppendTag([]byte(healthVersionOne), 100, protowire.Fixed64Type), 1)
	got, err := decodeHealth(later)
	if diff := cmp.Diff(healthExample(), got, addr); err != nil || diff != "" {
		t.Errorf("decodeHealth() = %v (-want +got):\n%s", err, diff)
	}
	if _, err := decodeHealth(append([]byte{0x08, currentVersion + 1}, healthVersionOne[2:]...)); !errors.Is(err, errNewer) {
		t.Errorf("decodeHealth() = %v, want errNewer", err)
	}
}

func TestInvalidHealthIsRejected(t *testing.T) {
	for name, change := range map[string]func(*healthMessage){
		"no node":          func(m *healthMessage) { m.Node = "" },
		"no number":        func(m *healthMessage) { m.Number = 0 },
		"no VIP":           func(m *healthMessage) { m.Reports[0].Service.VIP = netip.Addr{} },
		"a zone":           func(m *healthMessage) { m.Reports[0].Service.VIP = netip.MustParseAddr("fe80::1%eth0") },
		"no protocol":      func(m *healthMessage) { m.Reports[0].Service.Protocol = 0 },
		"zeros at the end": func(m *healthMessage) { m.Reports[0].Down = "\x01\x00" },
		"too many pods": func(m *healthMessage) {
			m.Reports[0].Down, m.Reports[0].PodsDown = "a", strings.Repeat("a", MaxServers/8)
		},
		"too many servers":  func(m *healthMessage) { m.Reports[0].Down = strings.Repeat("a", MaxServers/8+1) },
		"name is not UTF-8": func(m *healthMessage) { m.Node = "\xff" },
	} {
		m := healthExample()
		change(&m)
		if messages, err := encodeHealth(m); err == nil {
			t.Errorf("%s: encodeHealth() = %q, want an error", name, messages)
		}
	}
	for name, buf := range map[string]string{
		"truncated":          healthVersionOne[:len(healthVersionOne)-1],
		"5-byte address":     strings.Replace(healthVersionOne, "\n\x04\n\x00\x00\x01\x10\x06", "\n\x05\n\x00\x00\x01\x10\x10", 1),
		"zeros at the end":   strings.Replace(healthVersionOne, "\x32\x01\x05", "\x32\x01\x00", 1),
		"report is a number": strings.Replace(healthVersionOne, "\x58\x01", "\x58\x01\x60\x01", 1),
		"more than a packet": healthVersionOne + string(protowire.AppendString(protowire.AppendTag(nil, 99, protowire.BytesType), strings.Repeat("a", maxBytes))),
	} {
		if m, err := decodeHealth([]byte(buf)); err == nil {
			t.Errorf("%s: decodeHealth() = %+v", name, m)
		}
	}
}

func FuzzDecodeHealth(f *testing.F) {
	f.Add([]byte(healthVersionOne))
	f.Add([]byte(versionOne))
	f.Add(bytes.Repeat([]byte{0xff}, 20))
	f.Fuzz(func(t *testing.T, buf []byte) {
		_, _ = kindOf(buf)
		m, err := decodeHealth(buf)
		if err != nil || len(m.Reports) == 0 {
			return
		}
		messages, err := encodeHealth(m)
		if err != nil {
			t.Fatalf("cannot encode a decoded message: %v", err)
		}
		var again []HealthReport
		for _, message := range messages {
			part, err := decodeHealth(message)
			if err != nil {
				t.Fatal(err)
			}
			again = append(again, part.Reports...)
		}
		if !slices.Equal(m.Reports, again) {
			t.Errorf("%+v became %+v", m.Reports, again)
		}
	})
}

func TestHealthSenderSendsChangesAndRounds(t *testing.T) {
	now := time.Unix(1000, 0)
	var r healthSender
	due := func() []HealthReport { now = now.Add(activeInterval); return r.due(now) }
	up, down := HealthReport{Service: web(1)}, HealthReport{Service: web(1), Down: "\x01"}
	other := HealthReport{Service: web(2)}
	if !r.set([]HealthReport{other, up}) || r.set([]HealthReport{up, other}) {
		t.Error("set() must report a change the first time only")
	}
	want := func(when string, want ...HealthReport) {
		t.Helper()
		if got := due(); !slices.Equal(want, got) {
			t.Errorf("%s: due() = %v, want %v", when, got, want)
		}
	}
	want("at first", up, other, up, other) // as changes, and in the round
	want("at first, again", up, other)
	want("at first, a third time", up, other)
	want("after the retransmissions")
	if !r.set([]HealthReport{down, other}) {
		t.Error("set() did not report a changed server")
	}
	for range repeats + 1 {
		want("after a change", down)
	}
	want("and then")
	now = now.Add(roundInterval)
	want("in the next round", down, other)
	want("after it")
	r.restartRound()
	want("after a member joined", down, other)
	r.set(nil)
	now = now.Add(time.Minute)
	want("without reports")
}

func TestHealthSenderSpreadsRoundOverTicks(t *testing.T) {
	var r healthSender
	var list []HealthReport
	for i := range MaxServices + 10 {
		list = append(list, HealthReport{Service: web(i), Servers: uint64(i + 1), Down: strings.Repeat("a", 32)})
	}
	r.set(list)
	now := time.Unix(1000, 0)
	times, ticks := map[Service]int{}, 0
	for ; ticks < 200; ticks++ {
		now = now.Add(time.Millisecond)
		reports, size := r.due(now), 0
		for _, v := range reports {
			times[v.Service]++
			size += len(v.encode())
		}
		if size > maxTickBytes {
			t.Fatalf("%d bytes in one tick", size)
		}
		if len(reports) == 0 {
			break
		}
	}
	if len(times) != MaxServices || ticks < 10 {
		t.Fatalf("%d services were sent in %d ticks", len(times), ticks)
	}
	for service, n := range times {
		if n != repeats+2 {
			t.Errorf("%v was sent %d times", service, n)
		}
	}
}

func TestNewestHealthReportWins(t *testing.T) {
	b := newMemberTable("lb-9", 3*activeInterval)
	now := time.Unix(1000, 0)
	reports := func(started int64, number uint64, down string) bool {
		return b.applyHealth(healthMessage{
			Node: "lb-1", Started: started, Number: number, Reports: []HealthReport{{Service: web(1), Down: down}},
		}, now)
	}
	want := func(when, want string, found bool) {
		t.Helper()
		got, received := b.healthReports("lb-1", now)[web(1)]
		if got.Down != want || received != found {
			t.Errorf("%s: %q, %t, want %q", when, got.Down, received, want)
		}
	}
	want("before anything", "", false)
	if !reports(5, 2, "\x01") || reports(5, 3, "\x01") {
		t.Error("applyHealth() must report a change the first time only")
	}
	want("received", "\x01", true)
	reports(5, 1, "\x02")
	want("late", "\x01", true)
	reports(4, 9, "\x03")
	want("of an earlier process", "\x01", true)
	reports(6, 1, "\x04")
	want("of a later process", "\x04", true)
	now = now.Add(clockResetTimeout)
	reports(5, 1, "\x05")
	want("when its clock was set back", "\x05", true)
	now = now.Add(ReportTTL)
	want("in time", "\x05", true)
	now = now.Add(time.Nanosecond)
	want("too late", "", false)
	if !reports(5, 1, "\x05") {
		t.Error("an expired report does not count as a change")
	}
	if b.applyHealth(healthMessage{Node: "lb-9", Reports: []HealthReport{{Service: web(1)}}}, now) || b.healthReports("lb-9", now) != nil {
		t.Error("the node's own reports were stored")
	}
}

func TestHealthCacheIsBounded(t *testing.T) {
	b := newMemberTable("lb-9", 3*activeInterval)
	now := time.Unix(1000, 0)
	reports := func(from int) {
		m := healthMessage{Node: "lb-1", Started: 1, Number: 1}
		for i := range MaxServices {
			m.Reports = append(m.Reports, HealthReport{Service: web(from + i)})
		}
		b.applyHealth(m, now)
	}
	reports(0)
	reports(5000)
	if n := len(b.healthReports("lb-1", now)); n != MaxServices {
		t.Errorf("%d services are cached", n)
	}
	now = now.Add(ReportTTL + 1)
	reports(5000)
	if _, found := b.healthReports("lb-1", now)[web(5000)]; !found {
		t.Error("expired reports block new ones")
	}
}

func TestHealthReportsReachAllMembers(t *testing.T) {
	s := newNetwork(t)
	first, second := s.start(1, 3, nil), s.start(2, 3, nil)
	var list []HealthReport
	for i := range 100 {
		list = append(list, HealthReport{Service: web(i), Servers: uint64(i), Down: strings.Repeat("\x01", i%8)})
	}
	first.PublishHealth(list)
	received := func(d *director, want []HealthReport) func(View) bool {
		return func(View) bool {
			got := d.HealthReports("lb-1")
			for _, v := range want {
				if got[v.Service].HealthReport != v {
					return false
				}
			}
			return len(got) == len(want)
		}
	}
	second.await("it has all reports", received(second, list))
	changed := slices.Clone(list)
	changed[7].Down = "\x10"
	first.PublishHealth(changed)
	second.await("it has the change", received(second, changed))
	third := s.start(3, 3, nil)
	third.await("the new member has all reports", received(third, changed))
	if second.faults()+third.faults() != 0 {
		t.Error("faults were counted")
	}
}

func TestUnknownKindIsIgnored(t *testing.T) {
	s := newNetwork(t)
	var refused bool
	d := s.start(1, 1, func(c *Config) { c.Count = func(e Event) { refused = refused || e == Refused } })
	d.receive(appendNumber(appendNumber(nil, fieldMinVersion, 9), fieldKind, 77), true)
	if refused {
		t.Error("an unknown kind was counted as Refused")
	}
	d.receive([]byte{0xff}, true)
	if !refused {
		t.Error("garbage was not counted as Refused")
	}
}
