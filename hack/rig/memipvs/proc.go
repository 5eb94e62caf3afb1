package memipvs

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Flags of a service (linux/ip_vs.h).
const persistent, onePacket = 0x1, 0x4

// Text replaces opening /proc/net/ip_vs.
func (t *Table) Text() (io.ReadCloser, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	protocols := map[uint16]string{unix.IPPROTO_TCP: "TCP", unix.IPPROTO_UDP: "UDP", unix.IPPROTO_SCTP: "SCTP"}
	methods := []string{"Masq", "Local", "Tunnel", "Route"}
	text := &bytes.Buffer{}
	for key, s := range t.services {
		if key.Mark != 0 {
			fmt.Fprintf(text, "FWM %08X %s", key.Mark, s.Scheduler)
		} else {
			fmt.Fprintf(text, "%s %s %s", protocols[key.Protocol], hexadecimal(key.At), s.Scheduler)
		}
		if s.Flags&onePacket != 0 && !key.At.Addr().Is6() {
			text.WriteString(" ops")
		}
		if s.Flags&persistent != 0 {
			fmt.Fprintf(text, " persistent %d %08X", s.Timeout, s.Netmask)
		}
		text.WriteByte('\n')
		for _, d := range s.destinations {
			fmt.Fprintf(text, "-> %s %s %d 0 0\n", hexadecimal(d.At), methods[d.Method], d.Weight)
		}
	}
	return io.NopCloser(text), nil
}

func hexadecimal(at netip.AddrPort) string {
	if at.Addr().Is4() {
		return fmt.Sprintf("%X:%04X", at.Addr().AsSlice(), at.Port())
	}
	return fmt.Sprintf("[%s]:%04X", at.Addr().StringExpanded(), at.Port())
}

// GetInfo replaces the socket option IP_VS_SO_GET_INFO. It sets only the number of IPv4 services.
func (t *Table) GetInfo(info []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	binary.NativeEndian.PutUint32(info[8:], t.perFamily[unix.AF_INET])
	return nil
}

// sysctls has the settings of IPVS by path. They start as 0, and apply to all tables of the process.
var sysctls sync.Map

const sysctlDir = "/ipv4/vs/"

// ReadFile is os.ReadFile, except for the sysctls of IPVS.
func ReadFile(path string) ([]byte, error) {
	if !strings.Contains(path, sysctlDir) {
		return os.ReadFile(path)
	}
	value, _ := sysctls.LoadOrStore(path, "0")
	return []byte(value.(string)), nil
}

// WriteFile is os.WriteFile, except for the sysctls of IPVS.
func WriteFile(path string, value []byte, mode os.FileMode) error {
	if !strings.Contains(path, sysctlDir) {
		return os.WriteFile(path, value, mode)
	}
	sysctls.Store(path, string(value))
	return nil
}
