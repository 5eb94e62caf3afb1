package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/demo/tally"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig"
)

// loadClient controls the client in the guest, which opens connections at a steady rate.
type loadClient struct {
	requests  io.Writer
	summaries *json.Decoder
}

// tryRate measures the number of connections a second that this machine sustains now.
func tryRate(ctx context.Context, guest rig.Guest) (trial tally.Trial, err error) {
	text, err := guest.Output(ctx, guestProgram, "rate", vip)
	if err == nil {
		err = json.Unmarshal([]byte(text), &trial)
	}
	return trial, err
}

// startClient starts the client. It runs until the guest stops.
func startClient(ctx context.Context, guest rig.Guest, rate int) *loadClient {
	stdin, requests := io.Pipe()
	summaries, stdout := io.Pipe()
	go func() {
		code, err := guest.Exec(ctx, wire.Streams{Stdin: stdin, Stdout: stdout, Stderr: os.Stderr}, guestProgram, "load", vip, strconv.Itoa(rate))
		err = errors.Join(fmt.Errorf("the client exited with status %d", code), err)
		_, _ = stdout.CloseWithError(err), stdin.CloseWithError(err)
	}()
	return &loadClient{requests: requests, summaries: json.NewDecoder(summaries)}
}

// summary returns the results of the requests since the previous call.
func (c *loadClient) summary() (sum load.Summary, err error) {
	if _, err = io.WriteString(c.requests, "\n"); err == nil {
		err = c.summaries.Decode(&sum)
	}
	return sum, err
}

// describe formats a summary as one line.
func describe(sum load.Summary) string {
	text := fmt.Sprintf("%d requests, %d failed", sum.Requests, sum.Failed)
	if sum.Failed > 0 {
		text += fmt.Sprintf(", the longest outage took %d ms", sum.Outage.Milliseconds())
	}
	var answers []string
	for server, count := range sum.PerServer {
		answers = append(answers, fmt.Sprintf("%s %d", server, count))
	}
	slices.Sort(answers)
	text += "; answered by " + strings.Join(answers, ", ")
	if sum.Overloaded > 0 {
		text += fmt.Sprintf(". This machine seems overloaded: %d of the requests were slow", sum.Overloaded)
	}
	return text
}
