// Package source reads configuration files within limits, and collects diagnostics about their lines.
package source

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Stdin is the name of standard input in a Pos.
const Stdin = "stdin"

// Pos is a line of a file.
type Pos struct {
	File string
	Line int
}

func (p Pos) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Compare orders positions by file and line.
func (p Pos) Compare(q Pos) int {
	return cmp.Or(cmp.Compare(p.File, q.File), cmp.Compare(p.Line, q.Line))
}

// Severity says what a diagnostic requires of the user.
type Severity string

const (
	// Note marks a setting that directors do not need.
	Note Severity = "note"
	// Warning marks output that works, but perhaps not as the user expects.
	Warning Severity = "warning"
	// Error marks output that lacks something or needs a decision.
	Error Severity = "error"
)

// Diagnostic is a message about a line.
type Diagnostic struct {
	Pos      Pos
	Severity Severity
	Message  string
	// Kind is equal for messages that differ only in names, addresses or numbers.
	Kind string
}

func newDiagnostic(at Pos, severity Severity, format string, args ...any) Diagnostic {
	kind := format
	for _, arg := range args {
		// An argument of several words is an explanation, which a general format such as "%s: %s" lacks.
		if text := fmt.Sprint(arg); strings.Contains(text, " ") {
			kind += "\n" + text
		}
	}
	return Diagnostic{at, severity, fmt.Sprintf(format, args...), kind}
}

func (d Diagnostic) String() string { return fmt.Sprintf("%s: %s: %s", d.Pos, d.Severity, d.Message) }

// Report is a set of diagnostics, so a line that is read repeatedly is reported once. The values are the
// flags that resolve an error.
type Report map[Diagnostic][]Flag

// Addf adds a diagnostic, unless it is Harmless.
func (r Report) Addf(at Pos, severity Severity, format string, args ...any) {
	if severity != Harmless {
		r.add(newDiagnostic(at, severity, format, args...))
	}
}

func (r Report) add(d Diagnostic, flags ...Flag) { r[d] = append(r[d], flags...) }

// Notef adds a Note.
func (r Report) Notef(at Pos, format string, args ...any) { r.Addf(at, Note, format, args...) }

// Warnf adds a Warning.
func (r Report) Warnf(at Pos, format string, args ...any) { r.Addf(at, Warning, format, args...) }

// Errorf adds an Error.
func (r Report) Errorf(at Pos, format string, args ...any) { r.Addf(at, Error, format, args...) }

// Sorted returns the diagnostics by position.
func (r Report) Sorted() []Diagnostic {
	return slices.SortedFunc(maps.Keys(r), func(a, b Diagnostic) int {
		return cmp.Or(a.Pos.Compare(b.Pos), cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Message, b.Message))
	})
}

// Count returns the number of diagnostics with a severity.
func (r Report) Count(severity Severity) (n int) {
	for d := range r {
		if d.Severity == severity {
			n++
		}
	}
	return n
}
