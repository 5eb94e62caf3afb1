//go:build programs

package programs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// maxConnectErrors is MariaDB's default for the connections without a login after which it blocks an address.
const maxConnectErrors = 100

var errHostBlocked = errors.New("MariaDB has blocked this host")

// MariaDB never blocks a loopback address, so the director and the server each have a namespace.
func TestMariaDBDoesNotBlockTheDirector(t *testing.T) {
	lan := netlab.NewNetwork(t)
	director, server := lan.Host("192.168.60.1/24", "fd60::1/64"), lan.Host("192.168.60.2/24", "fd60::2/64")
	startMariaDB(t, server, "192.168.60.1 director4\nfd60::1 director6\n")
	for family, address := range map[string]string{"IPv4": "192.168.60.2:3306", "IPv6": "[fd60::2]:3306"} {
		t.Run(family, func(t *testing.T) {
			at := netip.MustParseAddrPort(address)
			greet := func() error { return director.Do(func() error { return readGreeting(at) }) }
			awaitResult(t, greet, nil)
			for range 2 * maxConnectErrors {
				wantOutcome(t, director.Do(func() error {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					_, err := health.Standard()[health.TCP].Check(ctx, health.Target{Type: health.TCP, Addr: at.Addr(), Port: at.Port()})
					return err
				}), "")
			}
			// The server counts errors in the background.
			if err := waiting.For(t.Context(), time.Second); err != nil {
				t.Fatal(err)
			}
			if err := greet(); err != nil {
				t.Fatalf("a client with the director's address, after the checks: %v", err)
			}
			// Complete connections show that this server does block addresses.
			for range maxConnectErrors {
				_ = greet()
			}
			awaitResult(t, greet, errHostBlocked)
		})
	}
}

// startMariaDB runs a server without tables. It counts errors only for clients whose lookup succeeds or
// fails permanently, so it gets its own /etc/hosts.
func startMariaDB(t *testing.T, host *netlab.NS, hosts string) {
	t.Helper()
	downloads, err := cache.Default()
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := machine.UnpackProgram(t.Context(), downloads, "mariadb-server-core", "/usr/sbin/mariadbd", os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write(t, filepath.Join(dir, "hosts"), hosts, 0o644)
	launch(t, "mariadb", dir, nil, slices.Concat(
		[]string{"nsenter", "--net=" + host.Path(), "unshare", "--mount", "sh", "-c", `mount --bind hosts /etc/hosts && exec "$@"`, "sh"},
		bundle.Command(bundle.Dir),
		// Only with --gdb does the server stop on SIGINT.
		[]string{"--no-defaults", "--gdb", "--user=root", "--datadir=" + dir, "--socket=socket", "--port=3306", "--bind-address=*"},
		[]string{"--skip-grant-tables", "--skip-innodb", "--default-storage-engine=MyISAM"}))
}

// readGreeting connects like a client, and leaves without a login.
func readGreeting(server netip.AddrPort) error {
	const errorPacket, hostIsBlocked = 0xff, 1129
	conn, err := net.DialTimeout("tcp", server.String(), startupTimeout)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	var start [7]byte // The header of a packet, its type and, in an error, the code.
	if err := conn.SetDeadline(time.Now().Add(startupTimeout)); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, start[:]); err != nil {
		return err
	}
	switch code := binary.LittleEndian.Uint16(start[5:]); {
	case start[4] != errorPacket:
		return nil
	case code == hostIsBlocked:
		return errHostBlocked
	default:
		return fmt.Errorf("error %d", code)
	}
}

func awaitResult(t *testing.T, try func() error, want error) {
	t.Helper()
	began := time.Now()
	for err := try(); !errors.Is(err, want); err = try() {
		if time.Since(began) > startupTimeout || waiting.For(t.Context(), 100*time.Millisecond) != nil {
			t.Fatalf("error = %v, want %v", err, want)
		}
	}
}
