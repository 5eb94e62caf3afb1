package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/worker"
)

// stopTimeout is how long a worker gets to stop its guest and API server. It exceeds the rig's own timeout for the latter.
const stopTimeout = 4 * time.Minute

var errWorkerExited = errors.New("the rig's process exited")

// guest is a worker process, which owns a guest and an API server.
type guest struct {
	fingerprint string
	cmd         *exec.Cmd
	requests    io.WriteCloser
	// replies is closed when the process exits.
	replies chan worker.Reply
}

// startGuest starts a worker and waits until it is ready. The caller must stop it.
func startGuest(ctx context.Context, cmd *exec.Cmd, output io.Writer) (*guest, error) {
	replies, childEnd, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	g := &guest{cmd: cmd, replies: make(chan worker.Reply, 1)}
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = output, output, []*os.File{childEnd}
	// A signal to our process group must not reach the worker, or an interruption would look like a failure.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if g.requests, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	childEnd.Close()
	if err != nil {
		replies.Close()
		return nil, err
	}
	go g.receive(replies)
	select {
	case ready, running := <-g.replies:
		if g.fingerprint = ready.Fingerprint; running {
			return g, nil
		}
		err = errWorkerExited
	case <-ctx.Done():
		err = ctx.Err()
	}
	g.stop()
	return nil, err
}

func (g *guest) receive(replies io.ReadCloser) {
	defer close(g.replies)
	defer replies.Close()
	for decoder := json.NewDecoder(replies); ; {
		var reply worker.Reply
		if decoder.Decode(&reply) != nil {
			return
		}
		g.replies <- reply
	}
}

// run returns the exit status of a test. It gives up when the log has not changed for the duration of silence.
func (g *guest) run(ctx context.Context, request worker.Request, silence time.Duration) (int, error) {
	if err := json.NewEncoder(g.requests).Encode(request); err != nil {
		return 0, errWorkerExited
	}
	poll := time.NewTicker(silence / 10)
	defer poll.Stop()
	size, grewAt := int64(0), time.Now()
	for {
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case reply, running := <-g.replies:
			if !running {
				return 0, errWorkerExited
			}
			if reply.Error != "" {
				return 0, errors.New("the guest failed: " + reply.Error)
			}
			return reply.Exit, nil
		case <-poll.C:
		}
		if info, err := os.Stat(request.Log); err == nil && info.Size() != size {
			size, grewAt = info.Size(), time.Now()
		}
		if time.Since(grewAt) > silence {
			return 0, fmt.Errorf("the scenario printed nothing for %s", silence)
		}
	}
}

func (g *guest) stop() {
	g.requests.Close()
	kill := time.AfterFunc(stopTimeout, func() { _ = g.cmd.Process.Kill() })
	defer kill.Stop()
	_ = g.cmd.Wait() // The worker prints its own errors, and they change no result.
}
