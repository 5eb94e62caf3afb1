// Package abbreviate shortens texts and lists for messages, statuses and events.
package abbreviate

import (
	"fmt"
	"strings"
)

// Text returns at most limit bytes, which must be 3 or more. A longer text is cut at a character
// boundary, and ends in "...".
func Text(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	const mark = "..."
	return strings.ToValidUTF8(text[:limit-len(mark)], "") + mark
}

// List joins the first limit items and counts the rest, as in "a, b and 3 more".
func List(items []string, limit int) string {
	if len(items) <= limit {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:limit], ", "), len(items)-limit)
}
