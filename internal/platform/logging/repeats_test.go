package logging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
)

// testLog captures the output of WithoutRepeats.
type testLog struct {
	t    *testing.T
	text *bytes.Buffer
	slog.Handler
}

func newTestLog(t *testing.T) *testLog {
	j := &testLog{t: t, text: &bytes.Buffer{}}
	j.Handler = WithoutRepeats(slog.NewTextHandler(j.text, &slog.HandlerOptions{ReplaceAttr: func(groups []string, attr slog.Attr) slog.Attr {
		if len(groups) == 0 && attr.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return attr
	}}))
	return j
}

// log logs a controller's error at a given time, and returns the output.
func (j *testLog) log(after time.Duration, level slog.Level, controller string, err error) string {
	j.t.Helper()
	j.text.Reset()
	record := slog.NewRecord(time.Unix(1_000_000, 0).Add(after), level, "Reconciler error", 0)
	record.Add("err", err)
	attrs := []slog.Attr{slog.String("controller", controller), slog.String("reconcileID", after.String())}
	if err := j.WithAttrs(attrs).Handle(context.Background(), record); err != nil {
		j.t.Fatal(err)
	}
	return strings.TrimSpace(j.text.String())
}

func TestRepeatedErrorIsLoggedOncePerMinute(t *testing.T) {
	j := newTestLog(t)
	refused := func(port int) error { return fmt.Errorf("read tcp 192.0.2.1:%d: connection refused", port) }
	if got := j.log(0, slog.LevelError, "status", refused(1000)); !strings.Contains(got, "connection refused") || strings.Contains(got, "times=") {
		t.Errorf("first log = %q, want the error", got)
	}
	for s := 1; s < 60; s++ {
		if got := j.log(time.Duration(s)*time.Second, slog.LevelError, "status", refused(1000+s)); got != "" {
			t.Fatalf("log after %d s = %q, want nothing", s, got)
		}
	}
	if got := j.log(time.Minute, slog.LevelError, "status", refused(2000)); !strings.HasSuffix(got, "times=60") {
		t.Errorf("log after a minute = %q, want the error with its count", got)
	}
}

func TestDistinctErrorsAndWarningsAreNotSuppressed(t *testing.T) {
	j := newTestLog(t)
	j.log(0, slog.LevelError, "status", errors.New("forbidden"))
	for what, got := range map[string]string{
		"another error":      j.log(time.Second, slog.LevelError, "status", errors.New("refused")),
		"another object":     j.log(time.Second, slog.LevelError, "status2", errors.New("forbidden")),
		"another controller": j.log(time.Second, slog.LevelError, "alive", errors.New("forbidden")),
		"a warning":          j.log(time.Second, slog.LevelWarn, "status", errors.New("forbidden")),
		"a warning again":    j.log(time.Second, slog.LevelWarn, "status", errors.New("forbidden")),
	} {
		if got == "" {
			t.Errorf("%s was not logged", what)
		}
	}
}

// Controllers log through logr.
func TestLogrErrorsAreSuppressed(t *testing.T) {
	j := newTestLog(t)
	for try := range 3 {
		logger := logr.FromSlogHandler(j).WithValues("controller", "status").WithValues("reconcileID", try)
		logger.Error(errors.New("refused"), "Reconciler error")
	}
	if got := strings.Count(j.text.String(), "refused"); got != 1 {
		t.Errorf("logged %d times, want once:\n%s", got, j.text)
	}
}
