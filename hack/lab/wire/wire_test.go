package wire

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

const testTimeout = 20 * time.Second

// startServer serves one end of a pipe and returns the other.
func startServer(t *testing.T) net.Conn {
	t.Helper()
	here, there := net.Pipe()
	served := make(chan error, 1)
	go func() { served <- Serve(there) }()
	t.Cleanup(func() {
		here.Close()
		if err := <-served; err != nil {
			t.Errorf("Serve() = %v, want nil after a hang-up", err)
		}
	})
	return here
}

func dial(t *testing.T, conn net.Conn) *Session {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	session, err := Dial(ctx, conn)
	if err != nil {
		t.Fatal(err)
	}
	return session
}

func TestRun(t *testing.T) {
	large := strings.Repeat("0123456789abcdef", 100_000)
	cases := map[string]struct {
		args             []string
		stdin            string
		noStdin          bool
		wantOut, wantErr string
		wantCode         int
		wantFailure      bool
	}{
		"separate streams":           {args: []string{"sh", "-c", "echo out; echo err >&2"}, wantOut: "out\n", wantErr: "err\n"},
		"exit code":                  {args: []string{"sh", "-c", "exit 7"}, wantCode: 7},
		"a signal counts from 128":   {args: []string{"sh", "-c", "kill -TERM $$"}, wantCode: 143},
		"stdin":                      {args: []string{"cat"}, stdin: "hello", wantOut: "hello"},
		"more stdin than the window": {args: []string{"cat"}, stdin: large, wantOut: large},
		"unread stdin":               {args: []string{"true"}, stdin: large},
		"nil stdin is empty":         {args: []string{"cat"}, noStdin: true},
		"no such program":            {args: []string{"/does/not/exist"}, wantCode: -1, wantFailure: true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			streams := Streams{Stdout: &stdout, Stderr: &stderr, Stdin: strings.NewReader(tc.stdin)}
			if tc.noStdin {
				streams.Stdin = nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			code, err := dial(t, startServer(t)).Run(ctx, tc.args, streams)
			if code != tc.wantCode || (err != nil) != tc.wantFailure {
				t.Fatalf("Run() = %d, %v, want %d", code, err, tc.wantCode)
			}
			if stdout.String() != tc.wantOut || stderr.String() != tc.wantErr {
				t.Errorf("%d bytes out, %q, want %d, %q", stdout.Len(), stderr.String(), len(tc.wantOut), tc.wantErr)
			}
		})
	}
}

// sleeper returns a command that writes its PID to a FIFO and sleeps, and a function that reads the
// PID.
func sleeper(t *testing.T) (args []string, pid func() int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(file, 0o600); err != nil {
		t.Fatal(err)
	}
	read := func() int {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var id int
		for _, digit := range bytes.TrimSpace(content) {
			id = id*10 + int(digit-'0')
		}
		return id
	}
	return []string{"sh", "-c", "echo $$ > " + file + "; exec sleep 1000"}, read
}

func awaitExit(t *testing.T, pid int) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(testTimeout)
	for !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("process %d is still running", pid)
		}
	}
}

func TestHangUpKillsTheCommand(t *testing.T) {
	args, pid := sleeper(t)
	ctx, cancel := context.WithCancel(t.Context())
	session := dial(t, startServer(t))
	ended := make(chan error, 1)
	go func() {
		_, err := session.Run(ctx, args, Streams{})
		ended <- err
	}()
	id := pid()
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("Run() = %v, want context.Canceled", err)
	}
	awaitExit(t, id)
}

// unclosedConn hides the first caller's hang-up from the server, so the second caller finds that
// session still open.
type unclosedConn struct{ net.Conn }

func (unclosedConn) Close() error { return nil }

func TestNextCallerReplacesAnOpenSession(t *testing.T) {
	args, pid := sleeper(t)
	conn := startServer(t)
	first := dial(t, unclosedConn{conn})
	// Send the request without Run, which would keep reading from the connection.
	request := `{"args":["` + strings.Join(args, `","`) + `"]}`
	if err := first.writer.write(first.id, open, []byte(request)); err != nil {
		t.Fatal(err)
	}
	id := pid()

	var stdout bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	code, err := dial(t, conn).Run(ctx, []string{"echo", "second"}, Streams{Stdout: &stdout})
	if code != 0 || err != nil || stdout.String() != "second\n" {
		t.Errorf("Run() = %d, %v with %q, want only the second command's output", code, err, stdout.String())
	}
	awaitExit(t, id)
}

func TestDialSkipsStaleData(t *testing.T) {
	here, there := net.Pipe()
	go func() {
		// The tail of a frame that an earlier session did not read.
		_, _ = there.Write([]byte("\x00\x00rest of a frame"))
		_ = Serve(there)
	}()
	var stdout bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	// net.Pipe is unbuffered, so writing hello would deadlock with the stale data. Real sockets are
	// buffered.
	session, err := Dial(ctx, newBuffered(here))
	if err != nil {
		t.Fatal(err)
	}
	if code, err := session.Run(ctx, []string{"echo", "fine"}, Streams{Stdout: &stdout}); code != 0 || err != nil || stdout.String() != "fine\n" {
		t.Errorf("Run() = %d, %v with %q", code, err, stdout.String())
	}
}

// buffered writes in the background, as a socket does.
type buffered struct {
	net.Conn
	writes chan []byte
}

func newBuffered(conn net.Conn) *buffered {
	b := &buffered{Conn: conn, writes: make(chan []byte, 100)}
	go func() {
		for p := range b.writes {
			_, _ = conn.Write(p)
		}
	}()
	return b
}

func (b *buffered) Write(p []byte) (int, error) {
	b.writes <- bytes.Clone(p)
	return len(p), nil
}
