package kernel

import (
	"strings"
	"testing"
)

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
