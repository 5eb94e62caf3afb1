package logging

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"
)

// Format is the format of a program's log. It implements pflag.Value.
type Format int

// The formats. Text is the default.
const (
	Text Format = iota
	JSON
)

// Set implements pflag.Value.
func (f *Format) Set(name string) error {
	switch name {
	case "text":
		*f = Text
	case "json":
		*f = JSON
	default:
		return errors.New("it must be text or json")
	}
	return nil
}

// String implements pflag.Value.
func (f *Format) String() string {
	if *f == JSON {
		return "json"
	}
	return "text"
}

// Type implements pflag.Value.
func (*Format) Type() string { return "string" }

// Logger returns a logger that writes one line for each record.
func (f *Format) Logger(out io.Writer, level slog.Level) *slog.Logger {
	if *f == JSON {
		return slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: level, ReplaceAttr: readable}))
	}
	return slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: level}))
}

// readable gives a value the same text in both formats. JSON would otherwise show a duration in
// nanoseconds, a MAC address in base64, and the key of a VIP as an object.
func readable(_ []string, attr slog.Attr) slog.Attr {
	switch value := attr.Value.Any().(type) {
	case time.Time, error:
	case fmt.Stringer:
		// Unlike the method, Sprint survives a nil pointer.
		attr.Value = slog.StringValue(fmt.Sprint(value))
	}
	return attr
}

// PrintError writes the error with which a program exits.
func (f *Format) PrintError(out io.Writer, program string, err error) {
	if *f == JSON {
		f.Logger(out, slog.LevelError).Error("Exiting", "error", err)
		return
	}
	fmt.Fprintf(out, "%s: %v\n", program, err)
}
