package guest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeQemu serves QMP and sends an event before each response. It returns the commands that it
// receives.
func fakeQemu(t *testing.T, answer string) (socket string, received <-chan string) {
	t.Helper()
	socket = filepath.Join(t.TempDir(), "qmp")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	commands := make(chan string, 8)
	go func() {
		defer close(commands)
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprintln(conn, `{"QMP": {"version": {}, "capabilities": []}}`)
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			commands <- lines.Text()
			fmt.Fprintln(conn, `{"event": "NIC_RX_FILTER_CHANGED", "data": {}}`)
			if strings.Contains(lines.Text(), "set_link") {
				fmt.Fprintln(conn, answer)
			} else {
				fmt.Fprintln(conn, `{"return": {}}`)
			}
		}
	}()
	return socket, commands
}

func TestSetLink(t *testing.T) {
	socket, received := fakeQemu(t, `{"return": {}}`)
	if err := SetLink(t.Context(), socket, 1, false); err != nil {
		t.Fatal(err)
	}
	<-received
	var command struct {
		Execute   string
		Arguments struct {
			Name string
			Up   bool
		}
	}
	if err := json.Unmarshal([]byte(<-received), &command); err != nil {
		t.Fatal(err)
	}
	if command.Execute != "set_link" || command.Arguments.Name != "nic1" || command.Arguments.Up {
		t.Errorf("QEMU received %+v", command)
	}
}

func TestSetLinkErrors(t *testing.T) {
	socket, _ := fakeQemu(t, `{"error": {"class": "DeviceNotFound", "desc": "Device 'nic1' not found"}}`)
	if err := SetLink(t.Context(), socket, 1, false); err == nil || !strings.Contains(err.Error(), "not found") {
		t.Errorf("SetLink() = %v, want QEMU's error", err)
	}
	if err := SetLink(t.Context(), filepath.Join(t.TempDir(), "none"), 1, false); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("SetLink() without a guest = %v, want ErrNotExist", err)
	}
}
