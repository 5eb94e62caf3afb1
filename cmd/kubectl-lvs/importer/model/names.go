package model

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

var notInLabel = regexp.MustCompile(`[^-a-z0-9]`)

// FreeName returns a DNS label that is not taken.
func FreeName(name string, taken func(string) bool) string {
	base := cmp.Or(strings.Trim(fmt.Sprintf("%.63s", notInLabel.ReplaceAllString(strings.ToLower(name), "-")), "-"), "pool")
	name = base
	for i := 2; taken(name); i++ {
		name = fmt.Sprintf("%.60s-%d", base, i)
	}
	return name
}
