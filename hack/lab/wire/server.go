package wire

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Serve runs the commands that arrive on conn, one at a time, until the caller hangs up or an error
// occurs. It then kills the running command.
func Serve(conn io.ReadWriter) error {
	reader := bufio.NewReader(conn)
	server := &server{frames: &frameWriter{w: conn}}
	defer server.end()
	for {
		f, err := readFrame(reader)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := server.handle(f); err != nil {
			return err
		}
	}
}

type server struct {
	frames  *frameWriter
	session session
	stdin   chan []byte
	// cancel kills the running command. It is nil if there is none.
	cancel context.CancelFunc
}

func (s *server) end() {
	if s.cancel != nil {
		s.cancel()
	}
	s.cancel, s.stdin = nil, nil
}

func (s *server) handle(f frame) error {
	if f.kind == hello {
		// The previous caller may have left without a detected hang-up.
		s.end()
		s.session = f.session
		return s.frames.write(f.session, welcome, nil)
	}
	if f.session != s.session {
		return nil
	}
	switch f.kind {
	case open:
		var request Request
		if err := json.Unmarshal(f.payload, &request); err != nil || len(request.Args) == 0 {
			return s.frames.write(f.session, exited, marshal(exit{Error: "not a command"}))
		}
		s.end()
		ctx, cancel := context.WithCancel(context.Background())
		s.cancel = cancel
		s.stdin = make(chan []byte, window+1) // The extra slot is for EOF.
		go run(ctx, request, s.stdin, s.frames, f.session)
	case input:
		s.feed(f.payload)
	case inputEnd:
		s.feed(nil)
	}
	return nil
}

func (s *server) feed(chunk []byte) {
	select {
	case s.stdin <- chunk:
	default: // The caller exceeded the window, or the command has exited.
	}
}

func run(ctx context.Context, request Request, stdin <-chan []byte, frames *frameWriter, id session) {
	cmd := exec.CommandContext(ctx, request.Args[0], request.Args[1:]...)
	cmd.Stdout = stream{frames, id, output}
	cmd.Stderr = stream{frames, id, errorOutput}
	// A separate process group lets Cancel kill the command's children too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	// A background process that inherits stdout must not block Wait.
	cmd.WaitDelay = time.Second
	var pipe io.WriteCloser
	if request.Stdin {
		var err error
		if pipe, err = cmd.StdinPipe(); err != nil {
			_ = frames.write(id, exited, marshal(exit{Error: err.Error()}))
			return
		}
	}
	if err := cmd.Start(); err != nil {
		_ = frames.write(id, exited, marshal(exit{Error: err.Error()}))
		return
	}
	if request.Stdin {
		go feedCommand(ctx, pipe, stdin, frames, id)
	}
	// Serve detects a broken connection.
	_ = frames.write(id, exited, marshal(exitCode(cmd, cmd.Wait())))
}

func feedCommand(ctx context.Context, pipe io.WriteCloser, stdin <-chan []byte, frames *frameWriter, id session) {
	defer pipe.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case chunk := <-stdin:
			if chunk == nil {
				return
			}
			// Keep acknowledging input after the command has closed its stdin.
			_, err := pipe.Write(chunk)
			if err != nil && !errors.Is(err, syscall.EPIPE) && !errors.Is(err, os.ErrClosed) {
				return
			}
			if frames.write(id, consumed, nil) != nil {
				return
			}
		}
	}
}

// exitCode follows the shell's convention of 128 plus the signal number.
func exitCode(cmd *exec.Cmd, err error) exit {
	if cmd.ProcessState == nil {
		return exit{Error: err.Error()}
	}
	if status, isUnix := cmd.ProcessState.Sys().(syscall.WaitStatus); isUnix && status.Signaled() {
		return exit{Code: 128 + int(status.Signal())}
	}
	return exit{Code: cmd.ProcessState.ExitCode()}
}

func marshal(v any) []byte {
	content, err := json.Marshal(v)
	if err != nil {
		panic(err) // Marshaling these structs cannot fail.
	}
	return content
}
