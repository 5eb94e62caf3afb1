package source

import (
	"path"
	"strings"
)

// Harmless marks a setting that keeps working or has no effect. It gets no diagnostic.
const Harmless Severity = ""

// Explanations say what happens to the settings that an import does not convert. The first matching entry applies.
type Explanations []struct {
	// Patterns are those of path.Match, separated by spaces.
	Patterns string
	Severity Severity
	Reason   string
}

// Explain returns the diagnostic for a setting. One that is off is Harmless, unless it is unknown and may default to on.
func (e Explanations) Explain(name string, off bool) (Severity, string) {
	for _, entry := range e {
		for pattern := range strings.FieldsSeq(entry.Patterns) {
			switch matches, _ := path.Match(pattern, name); {
			case matches && off:
				return Harmless, ""
			case matches:
				return entry.Severity, entry.Reason
			}
		}
	}
	return Warning, "the import does not know this setting"
}
