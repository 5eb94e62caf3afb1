// Command crdtext joins the lines of each paragraph in the descriptions of the CRD files that it is given. controller-gen
// keeps the line breaks of the Go comments, and kubectl explain would wrap each of those lines again.
package main

import (
	"fmt"
	"os"
	"strings"
)

func main() {
	for _, path := range os.Args[1:] {
		text, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, []byte(unwrap(string(text))), 0o644)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "crdtext:", err)
			os.Exit(1)
		}
	}
}

// unwrap changes only the literal blocks of descriptions. Empty lines and the items of lists still begin a new line.
func unwrap(yaml string) string {
	var lines []string
	indent, inParagraph := "", false
	for line := range strings.SplitSeq(yaml, "\n") {
		text := strings.TrimLeft(line, " ")
		inBlock := indent != "" && strings.HasPrefix(line, indent)
		if inBlock && inParagraph && !strings.HasPrefix(text, "- ") {
			lines[len(lines)-1] += " " + text
			continue
		}
		lines, inParagraph = append(lines, line), inBlock
		switch {
		case inBlock || line == "":
		case text == "description: |-":
			indent = strings.TrimSuffix(line, text) + "  "
		default:
			indent = ""
		}
	}
	return strings.Join(lines, "\n")
}
