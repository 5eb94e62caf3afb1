package keepalived

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// statement is a keyword with its arguments, or a single brace.
type statement struct {
	pos   source.Pos
	words []string
	// raw is the text of the words, with their quotes.
	raw string
}

// stripComment removes a comment and surrounding space. "#" and "!" start a comment anywhere
// outside quotes, unless a backslash precedes them.
func stripComment(line string) string {
	var out strings.Builder
	quoted := false
	for i := 0; i < len(line) && (quoted || !startsComment(line[i])); i++ {
		if line[i] == '"' {
			quoted = !quoted
		} else if line[i] == '\\' && i+1 < len(line) {
			i++
			if quoted || !startsComment(line[i]) {
				out.WriteByte('\\')
			}
		}
		out.WriteByte(line[i])
	}
	return strings.Trim(out.String(), " \t")
}

// markdownComment matches a line up to a word outside quotes that starts with `\#`.
var markdownComment = regexp.MustCompile(`^((?:(?:[^"#!]|"[^"]*")*?[\s{}])??)\\#`)

// cutMarkdownComment removes a comment whose "#" a Markdown editor has escaped.
func cutMarkdownComment(line string) (string, bool) {
	if !strings.Contains(line, `\#`) {
		return line, false
	}
	m := markdownComment.FindStringSubmatch(line)
	// A regular expression needs the backslash to match "#".
	if m == nil || strings.Contains(m[1], "regex") {
		return line, false
	}
	return m[1], true
}

func startsComment(c byte) bool { return c == '#' || c == '!' }

// token matches a quoted string, a template's delimiter, a brace or a word.
var token = regexp.MustCompile(`"[^"]*"?|\{[{%]|<%|[{}]|(?:\$\{[\w ]*\}|[^\s"{}])+`)

// split divides a line into statements. Only a brace ends a statement within a line.
func split(at source.Pos, line string, report source.Report) (statements []statement, err error) {
	open, start := false, 0
	for _, span := range token.FindAllStringIndex(line, -1) {
		word := line[span[0]:span[1]]
		switch {
		case word == "{{" || word == "{%" || word == "<%":
			return nil, fmt.Errorf("%s: %q belongs to a template; import the rendered file from a director", at, word)
		case word == "{" || word == "}":
			statements, open = append(statements, statement{at, []string{word}, word}), false
			continue
		case strings.Count(word, `"`) == 1 && !strings.Contains(line, `\"`):
			report.Errorf(at, "a quote is not closed; the rest of the line is ignored")
			continue
		case word[0] != '"' && strings.Contains(word, "${"):
			report.Errorf(at, "a variable is undefined, or only known on the director; define it with $NAME=VALUE")
		}
		if !open {
			statements = append(statements, statement{pos: at})
			open = true
			start = span[0]
		}
		last := &statements[len(statements)-1]
		last.words, last.raw = append(last.words, strings.Trim(word, `"`)), line[start:span[1]]
	}
	return statements, nil
}
