package ipvs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAMissingSchedulerIsProbedOnce(t *testing.T) {
	m := modules{dir: t.TempDir()}
	probed, exists := 0, false
	want := func(when string, usable bool, probes int) {
		t.Helper()
		got, err := m.scheduler("twos", func() (bool, error) { probed++; return exists, nil })
		if err != nil || got != usable || probed != probes {
			t.Errorf("%s: usable %t, %v after %d probes, want %t after %d", when, got, err, probed, usable, probes)
		}
	}
	want("at first", false, 1)
	want("once more", false, 1)
	if err := os.Mkdir(filepath.Join(m.dir, "ip_vs_twos"), 0o700); err != nil {
		t.Fatal(err)
	}
	exists = true
	want("when its module is loaded", true, 2)
	want("once more", true, 2)
}

func TestConnectionTableSizeComesFromTheModuleParameter(t *testing.T) {
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "ip_vs/parameters"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "ip_vs/parameters/conn_tab_bits"), []byte("12\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &Table{modules: modules{dir: dir}}
	if size, err := c.ConnectionTableSize(t.Context()); err != nil || size != 4096 {
		t.Errorf("%d buckets, %v, want 4096", size, err)
	}
}

const (
	tcpSymbol  = "0000000000000000 t tcp_conn_schedule\t[ip_vs]\n"
	sctpSymbol = "0000000000000000 t sctp_conn_schedule\t[ip_vs]\n"
)

func TestSCTPIsMissingOnlyIfTheSymbolsProveIt(t *testing.T) {
	for symbols, want := range map[string]bool{
		tcpSymbol + sctpSymbol: false,
		tcpSymbol:              true,
		tcpSymbol + "0000000000000000 t sctp_conn_schedule.llvm.42\n": false,
		"0000000000000000 T _stext\n":                                 false,
		"":                                                            false,
	} {
		if got := lacksSCTPSymbol(strings.NewReader(symbols)); got != want {
			t.Errorf("lacksSCTPSymbol(%q) = %t, want %t", symbols, got, want)
		}
	}
}

func FuzzSymbols(f *testing.F) {
	f.Add(tcpSymbol)
	f.Fuzz(func(t *testing.T, others string) {
		if lacksSCTPSymbol(strings.NewReader(others + "\n" + sctpSymbol)) {
			t.Error("SCTP is reported as missing although its symbol is listed")
		}
	})
}
