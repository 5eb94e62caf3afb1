package wire

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Streams holds a command's standard streams. A nil input is empty, and a nil output is discarded.
type Streams struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Session runs one command over a connection.
type Session struct {
	conn   io.ReadWriteCloser
	id     session
	reader *bufio.Reader
	writer *frameWriter
}

// Dial starts a session and waits for the server's welcome. The session owns conn and closes it.
// Dial also closes it on failure or cancellation.
func Dial(ctx context.Context, conn io.ReadWriteCloser) (*Session, error) {
	s := &Session{conn: conn, reader: bufio.NewReader(conn), writer: &frameWriter{w: conn}}
	if _, err := rand.Read(s.id[:]); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	// Closing the connection interrupts a blocked read.
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	err := s.writer.write(s.id, hello, nil)
	if err == nil {
		err = s.awaitWelcome()
	}
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return nil, errors.Join(fmt.Errorf("connecting to the node's agent: %w", err), conn.Close())
	}
	return s, nil
}

// awaitWelcome discards data left by earlier sessions, which may start in the middle of a frame.
func (s *Session) awaitWelcome() error {
	want := append(s.id[:], byte(welcome), 0, 0, 0, 0)
	last := make([]byte, 0, len(want)+1)
	for !bytes.Equal(last, want) {
		b, err := s.reader.ReadByte()
		if err != nil {
			return err
		}
		last = append(last, b)
		if len(last) > len(want) {
			last = last[1:]
		}
	}
	return nil
}

// Run runs a command and returns its exit code, or -1 and an error if it could not be run to
// completion. It closes the session. Canceling ctx kills the command.
func (s *Session) Run(ctx context.Context, args []string, streams Streams) (int, error) {
	defer s.conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = s.conn.Close() })
	defer stop()
	request, err := json.Marshal(Request{Args: args, Stdin: streams.Stdin != nil})
	if err != nil {
		return -1, fmt.Errorf("encoding the command: %w", err)
	}
	if len(request) > maxPayload {
		return -1, fmt.Errorf("the command line is too long: %d bytes", len(request))
	}
	if err := s.writer.write(s.id, open, request); err != nil {
		return -1, err
	}
	acks := make(chan struct{}, window)
	done := make(chan struct{})
	defer close(done)
	if streams.Stdin != nil {
		go s.sendInput(streams.Stdin, acks, done)
	}
	code, err := s.receive(streams, acks)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	return code, err
}

func (s *Session) receive(streams Streams, acks chan<- struct{}) (int, error) {
	for {
		f, err := readFrame(s.reader)
		if err != nil {
			return -1, fmt.Errorf("reading from the node: %w", err)
		}
		if f.session != s.id {
			continue
		}
		switch f.kind {
		case output:
			err = deliver(streams.Stdout, f.payload)
		case errorOutput:
			err = deliver(streams.Stderr, f.payload)
		case consumed:
			select {
			case acks <- struct{}{}:
			default: // The server acknowledged more than was sent.
			}
		case exited:
			return exitOf(f.payload)
		}
		if err != nil {
			return -1, fmt.Errorf("forwarding output: %w", err)
		}
	}
}

func deliver(w io.Writer, p []byte) error {
	if w == nil {
		return nil
	}
	_, err := w.Write(p)
	return err
}

func exitOf(payload []byte) (int, error) {
	var end exit
	if err := json.Unmarshal(payload, &end); err != nil {
		return -1, fmt.Errorf("decoding the exit status: %w", err)
	}
	if end.Error != "" {
		return -1, errors.New(end.Error)
	}
	return end.Code, nil
}

// sendInput forwards stdin, and blocks while the window is full. A write error also breaks receive,
// which reports it.
func (s *Session) sendInput(stdin io.Reader, acks <-chan struct{}, done <-chan struct{}) {
	buffer := make([]byte, maxPayload)
	for left := window; ; left-- {
		count, err := stdin.Read(buffer)
		if left == 0 {
			select {
			case <-acks:
				left++
			case <-done:
				return
			}
		}
		if s.writer.write(s.id, input, buffer[:count]) != nil {
			return
		}
		if err != nil {
			_ = s.writer.write(s.id, inputEnd, nil)
			return
		}
	}
}
