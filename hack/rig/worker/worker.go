// Package worker is the protocol between hack/rigall and a test binary that keeps one guest running. The
// binary reads a Request at a time from its standard input, and writes a Reply to file descriptor 3.
// It stops its guest when the input ends, so a caller that is killed leaves no process behind.
package worker

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"syscall"
)

// Request asks for one top-level test.
type Request struct {
	Test string
	// Log is the file to which the worker appends the test's output.
	Log string
}

// Reply answers a Request. A worker also sends one, with only the Fingerprint, when it is ready.
type Reply struct {
	// Fingerprint identifies the worker's programs, tests and options.
	Fingerprint string
	// Exit is the exit status of the test's process.
	Exit int
	// Error is why the test has no exit status, such as a crash of the guest.
	Error string
}

// Conn is the worker's end of the protocol.
type Conn struct {
	requests chan Request
	replies  *json.Encoder
}

// Connect reads requests in the background. The returned context ends with the standard input.
func Connect(ctx context.Context) (context.Context, *Conn) {
	const replyDescriptor = 3
	// The caller detects this process's exit by the end of the replies, so no child may inherit them.
	syscall.CloseOnExec(replyDescriptor)
	c := &Conn{requests: make(chan Request, 1), replies: json.NewEncoder(os.NewFile(replyDescriptor, "replies"))}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for input := json.NewDecoder(os.Stdin); ; {
			var request Request
			if input.Decode(&request) != nil {
				return
			}
			c.requests <- request
		}
	}()
	return ctx, c
}

// Ready sends the first Reply.
func (c *Conn) Ready(fingerprint string) error {
	return c.replies.Encode(Reply{Fingerprint: fingerprint})
}

// Serve calls run for each request until ctx ends. The function returns the test's exit status.
func (c *Conn) Serve(ctx context.Context, run func(test string, log io.Writer) (int, error)) error {
	for {
		var request Request
		select {
		case <-ctx.Done():
			return nil
		case request = <-c.requests:
		}
		log, err := os.OpenFile(request.Log, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
		if err != nil {
			return err
		}
		var reply Reply
		if reply.Exit, err = run(request.Test, log); err != nil {
			reply.Error = err.Error()
			_, _ = io.WriteString(log, "\nrig: "+reply.Error+"\n") // The reply has the same text.
		}
		if err := errors.Join(log.Close(), c.replies.Encode(reply)); err != nil {
			return err
		}
	}
}
