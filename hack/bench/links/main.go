// Command links copies the output of TestBenchLinks from standard input to standard output. If the test has passed, it
// writes the tables into the page that --docs names, which the test cannot reach from its guest.
package main

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

func main() {
	harness.Command[string]{Name: "links", Parse: parse, Measure: publish}.Main()
}

func parse(args []string, help io.Writer) (docs string, err error) {
	flags := harness.NewFlags("Publishes the output of TestBenchLinks. Use make bench-links.\n", help)
	flags.StringVar(&docs, "docs", "", "write the tables into this `page`")
	err = flags.Parse(args)
	return docs, err
}

func publish(ctx context.Context, docs string, out io.Writer) error {
	output, err := io.ReadAll(io.TeeReader(os.Stdin, out))
	if err != nil {
		return err
	}
	section := harness.BenchmarkSection("links", "bench-links")
	_, rest, _ := strings.Cut(string(output), section.Begin+"\n")
	tables, rest, _ := strings.Cut(rest, section.End)
	if !strings.Contains(rest, "--- PASS: TestBenchLinks (") {
		return errors.New("TestBenchLinks has not passed")
	}
	if docs == "" {
		return nil
	}
	commit, err := harness.Commit(ctx, ".")
	if err != nil {
		return err
	}
	origin, _ := harness.Summarize(harness.Origin{At: time.Now().Format(time.RFC3339), Commit: commit, Machine: "one emulated CPU in virtual time"})
	return section.Write(docs, origin+"\n\n"+tables)
}
