package source

import (
	"cmp"
	"slices"
)

const acceptFlag = "accept"

// Flag is a command-line flag that resolves an error. Words in capitals in its value are placeholders.
type Flag struct{ Name, Value string }

// Needf adds an Error about a missing fact, which a flag supplies.
func (r Report) Needf(at Pos, flag Flag, format string, args ...any) {
	r.add(newDiagnostic(at, Error, format, args...), flag)
}

// Acceptablef adds an Error about a difference that the user can accept by name. The output must be usable despite it.
func (r Report) Acceptablef(at Pos, name, format string, args ...any) {
	r.Needf(at, Flag{acceptFlag, name}, format, args...)
}

// Omitf adds a diagnostic about a setting without an equivalent. If it is an Error, the user can accept it by name.
func (r Report) Omitf(at Pos, severity Severity, name, format string, args ...any) {
	if severity == Error {
		r.Acceptablef(at, name, format, args...)
	} else {
		r.Addf(at, severity, format, args...)
	}
}

// AcceptedBy returns the name that accepts an error, or "" if there is none.
func (r Report) AcceptedBy(d Diagnostic) string {
	for _, flag := range r[d] {
		if flag.Name == acceptFlag {
			return flag.Value
		}
	}
	return ""
}

// Accept turns the errors of a name into warnings, and reports whether there were any.
func (r Report) Accept(name string) (found bool) {
	for d, flags := range r {
		if slices.Contains(flags, Flag{acceptFlag, name}) {
			delete(r, d)
			d.Severity = Warning
			r.add(d)
			found = true
		}
	}
	return found
}

// Remedies returns the distinct flags that resolve errors, and the number of errors that no flag resolves.
func (r Report) Remedies() (flags []Flag, unresolved int) {
	for d, own := range r {
		flags = append(flags, own...)
		if d.Severity == Error && len(own) == 0 {
			unresolved++
		}
	}
	slices.SortFunc(flags, func(a, b Flag) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value)) })
	return slices.Compact(flags), unresolved
}
