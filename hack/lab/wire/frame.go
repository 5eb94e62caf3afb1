// Package wire is a protocol for running commands over a byte stream, such as a virtio-serial port,
// which works regardless of a node's network. Dial is the client side, and Serve the server side.
//
// The stream has no connection boundaries, so it may still hold data that an earlier caller left
// unread. Every frame therefore starts with a random session ID. The caller sends hello, and
// discards everything up to the welcome with its ID.
package wire

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
)

type session [8]byte

type kind byte

const (
	// From the caller.
	hello    kind = iota + 1 // kills the previous command
	open                     // Request as JSON
	input                    // a chunk of stdin
	inputEnd                 // the end of stdin
	// From the server.
	welcome     // answers hello
	output      // a chunk of stdout
	errorOutput // a chunk of stderr
	consumed    // acknowledges one chunk of stdin
	exited      // exit as JSON; the last frame of a session
)

const (
	headerSize = 8 + 1 + 4
	maxPayload = 32 << 10
	// window is the number of stdin chunks that may be unacknowledged. The server buffers that
	// many, so it still detects a hang-up while the command is not reading.
	window = 8
)

type frame struct {
	session session
	kind    kind
	payload []byte
}

// Request describes a command.
type Request struct {
	// Args holds the program, which is looked up on PATH, and its arguments.
	Args []string `json:"args"`
	// Stdin is set if the caller sends standard input. Otherwise the input is empty.
	Stdin bool `json:"stdin,omitempty"`
}

// exit is the result of a command.
type exit struct {
	Code int `json:"code"`
	// Error is set if the command could not be run.
	Error string `json:"error,omitempty"`
}

// frameWriter writes whole frames. It is safe for concurrent use.
type frameWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (f *frameWriter) write(s session, k kind, payload []byte) error {
	buffer := make([]byte, 0, headerSize+len(payload))
	buffer = append(buffer, s[:]...)
	buffer = append(buffer, byte(k))
	buffer = binary.BigEndian.AppendUint32(buffer, uint32(len(payload)))
	buffer = append(buffer, payload...)
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, err := f.w.Write(buffer); err != nil {
		return fmt.Errorf("writing a frame: %w", err)
	}
	return nil
}

// stream is an io.Writer that sends its data as frames of one kind.
type stream struct {
	frames  *frameWriter
	session session
	kind    kind
}

func (s stream) Write(p []byte) (int, error) {
	for sent := 0; sent < len(p); {
		chunk := p[sent:min(sent+maxPayload, len(p))]
		if err := s.frames.write(s.session, s.kind, chunk); err != nil {
			return sent, err
		}
		sent += len(chunk)
	}
	return len(p), nil
}

func readFrame(r *bufio.Reader) (frame, error) {
	var header [headerSize]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return frame{}, err
	}
	f := frame{session: session(header[:8]), kind: kind(header[8])}
	size := binary.BigEndian.Uint32(header[9:])
	if size > maxPayload {
		return frame{}, fmt.Errorf("frame of %d bytes: the stream is out of sync", size)
	}
	f.payload = make([]byte, size)
	if _, err := io.ReadFull(r, f.payload); err != nil {
		return frame{}, err
	}
	return f, nil
}
