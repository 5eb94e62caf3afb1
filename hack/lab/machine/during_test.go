package machine

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestDuringStopsTheCommandsChildren(t *testing.T) {
	for name, tc := range map[string]struct {
		end  func(context.Context) error
		want string
	}{
		"the preparation fails": {func(context.Context) error { return errors.New("no mirror") }, "no mirror"},
		"Ctrl-C": {func(ctx context.Context) error {
			err := syscall.Kill(os.Getpid(), syscall.SIGINT)
			<-ctx.Done()
			return err
		}, "interrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			// The child keeps a pipe open while it lives, and writes to it only if nothing stops it.
			pipe := filepath.Join(t.TempDir(), "pipe")
			if err := syscall.Mkfifo(pipe, 0o600); err != nil {
				t.Fatal(err)
			}
			var child *os.File
			command := []string{"sh", "-c", `(sleep 20; echo survived) >"$0" & wait`, pipe}
			err := During(t.Context(), command, func(ctx context.Context) (err error) {
				if child, err = os.Open(pipe); err != nil {
					return err
				}
				return tc.end(ctx)
			})
			defer child.Close()
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want an error with %q", err, tc.want)
			}
			if text, err := io.ReadAll(child); len(text) > 0 || err != nil {
				t.Errorf("the command's child wrote %q (%v), want it stopped", text, err)
			}
		})
	}
}

func TestDuringStopsThePreparationAndWaitsForIt(t *testing.T) {
	ended := false
	err := During(t.Context(), []string{"sh", "-c", "exit 3"}, func(ctx context.Context) error {
		<-ctx.Done()
		ended = true
		return ctx.Err()
	})
	if want := "compiling: exit status 3"; err == nil || err.Error() != want || !ended {
		t.Errorf("got %v, and the preparation ended: %t; want %q after its end", err, ended, want)
	}
}

// A first run is long, so users start it with nohup and log out.
func TestDuringSurvivesAHangupUnderNohup(t *testing.T) {
	if os.Getenv("UNDER_NOHUP") != "" {
		err := During(t.Context(), []string{"sh", "-c", "kill -HUP $PPID; sleep 0.3"}, func(context.Context) error { return nil })
		if err != nil {
			t.Error(err)
		}
		return
	}
	child := exec.CommandContext(t.Context(), "nohup", os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "UNDER_NOHUP=1")
	if out, err := child.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestDuringSucceedsIfBothDo(t *testing.T) {
	if err := During(t.Context(), []string{"true"}, func(ctx context.Context) error { return ctx.Err() }); err != nil {
		t.Error(err)
	}
}
