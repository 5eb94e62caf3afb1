package syncwire

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

const (
	established = "TCP C6336401 0400 C0000201 0050 0A000007 1F90 ESTABLISHED LOCAL     899\n"
	table       = "Pro FromIP   FPrt ToIP     TPrt DestIP   DPrt State       Origin Expires\n" + established +
		"TCP C6336401 0400 C0000201 0050 0A000007 1F90 SYN_RECV LOCAL          0\n" +
		"TCP C6336401 0400 C0000201 0050 0A000007 1F90 FIN_WAIT SYNC         119\n" +
		"TCP C6336401 0400 C0000201 0050 0A000007 1F90 CLOSE_WAIT LOCAL       59\n" +
		"SCTP C6336401 0400 C0000201 0050 0A000007 1F90 ESTABLISHED LOCAL      60\n" +
		"UDP 2001:0db8:0000:0000:0000:0000:0000:0009 0400 2001:0db8:0000:0000:0000:0000:0000:0001 0035 fd00:0000:0000:0000:0000:0000:0000:0007 0035 UDP LOCAL 300\n" +
		"IP  C6336400 0000 4C010203 0000 0A000007 0000 ASSURED LOCAL          17\n" +
		"TCP C6336400 0000 C0000201 0050 0A000007 0050 NONE LOCAL             18\n" +
		// Invalidated templates of old and new kernels, a deleted entry, and a server of the other family.
		"TCP C6336400 0000 C0000201 FFFF 0A000007 FFFF ASSURED LOCAL          19\n" +
		"IP  C6336400 0000 4C010203 0000 0A000007 FFFF ASSURED LOCAL          19\n" +
		"TCP C6336401 0400 C0000201 0050 00000000 0000 NONE LOCAL              0\n" +
		"TCP C6336401 0400 C0000201 0050 fd00:0000:0000:0000:0000:0000:0000:0007 0050 ESTABLISHED LOCAL 9\n"
)

func readAll(t *testing.T, table io.Reader) (entries []Record, err error) {
	err = ReadTable(t.Context(), table, func(some []Record) error {
		entries = append(entries, some...)
		return nil
	})
	return entries, err
}

func TestReadTable(t *testing.T) {
	with := func(r Record, flags Flags, state uint16, seconds time.Duration) Record {
		r.Flags, r.State, r.Timeout = flags, state, seconds*time.Second
		return r
	}
	want := []Record{
		with(connection4, 0, 1, 899),
		with(connection4, Inactive, 0, 1),
		with(connection4, Inactive|Synced, 4, 119),
		with(connection4, Inactive, 7, 59),
		with(record(netstate.SCTP, "198.51.100.1:1024", "192.0.2.1:80", "10.0.0.7:8080"), 0, 8, 60),
		with(connection6, Inactive, 0, 300),
		with(record(0, "198.51.100.0:0", "76.1.2.3:0", "10.0.0.7:0"), Template|Inactive, 1, 17),
		with(record(netstate.TCP, "198.51.100.0:0", "192.0.2.1:80", "10.0.0.7:80"), Template|Inactive, 0, 18),
	}
	got, err := readAll(t, iotest.HalfReader(iotest.OneByteReader(strings.NewReader(table))))
	if diff := cmp.Diff(want, got, sameAddresses); diff != "" || err != nil {
		t.Errorf("error %v; (-want +got):\n%s", err, diff)
	}
	for i, r := range got {
		if handshake := i == 1; r.IsOpen() == handshake {
			t.Errorf("IsOpen() = %t for %+v", r.IsOpen(), r)
		}
	}
}

type slowTable struct {
	io.Reader
	delay time.Duration
}

func (s slowTable) Read(buffer []byte) (int, error) {
	time.Sleep(s.delay)
	return s.Reader.Read(buffer)
}

func TestReadTableLimitsItsCost(t *testing.T) {
	broken := errors.New("broken")
	lines := func(n int) io.Reader { return strings.NewReader(strings.Repeat(established, n)) }
	for name, tc := range map[string]struct {
		table io.Reader
		took  time.Duration
		err   error
	}{
		"a fast kernel is paced":          {lines(40_000), 2 * time.Second, nil},
		"a slow one gets half the time":   {slowTable{lines(560), 100 * time.Millisecond}, 2100 * time.Millisecond, nil},
		"a large table is truncated":      {slowTable{lines(40_000), time.Second}, 21 * time.Second, ErrTruncated},
		"an error of the kernel is final": {iotest.ErrReader(broken), 0, broken},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := readAll(t, tc.table)
			if took := time.Since(began); took != tc.took || !errors.Is(err, tc.err) {
				t.Errorf("%s: %v after %s, want %v after %s", name, err, took, tc.err, tc.took)
			}
		})
	}
}

func TestReadTableStopsAtTheVisitorsError(t *testing.T) {
	failed, calls := errors.New("failed"), 0
	err := ReadTable(t.Context(), strings.NewReader(strings.Repeat(established, 200)), func([]Record) error {
		calls++
		return failed
	})
	if !errors.Is(err, failed) || calls != 1 {
		t.Errorf("%v after %d calls, want %v after one", err, calls, failed)
	}
}

func FuzzParseEntry(f *testing.F) {
	for line := range strings.Lines(table) {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if r, ok := parseEntry(line); ok {
			if diff := cmp.Diff([]Record{r}, Decode(Message{Records: []Record{r}}.Encode(1), 1).Records, sameAddresses); diff != "" || r.Timeout == 0 {
				t.Errorf("%q cannot be sent (-read +sent):\n%s", line, diff)
			}
		}
	})
}
