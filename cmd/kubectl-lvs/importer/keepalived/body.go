package keepalived

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

var (
	digestSyntax = regexp.MustCompile(`^[[:xdigit:]]{32}$`)
	regexFlags   = map[string]string{"caseless": "(?i)", "dotall": "(?s)", "multiline": "(?m)", "ungreedy": "(?U)"}
)

// readBody reads the conditions of a url block on the response body.
func readBody(n *node) *v1alpha1.HTTPBody {
	var body v1alpha1.HTTPBody
	for _, child := range n.all("digest") {
		if digestSyntax.MatchString(child.arg(0)) && body.MD5 == "" {
			body.MD5 = strings.ToLower(child.arg(0))
		} else {
			child.warnf("keepalived ignores this digest: a url takes one, of 32 hexadecimal digits")
		}
	}
	if expression := readExpression(n); expression != "" && n.has("regex_no_match") {
		body.MatchesNot = expression
	} else {
		body.Matches = expression
	}
	if body == (v1alpha1.HTTPBody{}) {
		return nil
	}
	return &body
}

func readExpression(n *node) (expression string) {
	for _, child := range n.settings("regex") {
		expression = unquote(child)
		if expression == "" {
			child.warnf("keepalived ignores this regex: it must be one word, or one quoted string")
		}
	}
	if expression == "" {
		return ""
	}
	for _, child := range n.all("regex_options") {
		for _, option := range child.allArgs() {
			if flag := regexFlags[option]; flag == "" {
				child.acceptablef("regex_options", "the option %.40q is not imported: RE2 lacks it", option)
			} else if !strings.Contains(expression, flag) {
				expression = flag + expression
			}
		}
	}
	return expression
}

// unquote returns the argument of regex, or "" unless there is exactly one. Unlike other keywords,
// regex takes both kinds of quotes, and backslash escapes.
func unquote(n *node) string {
	n.allArgs()
	var out strings.Builder
	var quote rune
	escaped := false
	for _, r := range strings.TrimSpace(strings.TrimPrefix(n.raw, n.name)) {
		switch {
		case escaped:
			escaped = false
			// These escapes mean the same in RE2, or make it refuse the expression.
			if strings.ContainsRune("afnrtvxcE01234567", r) {
				out.WriteByte('\\')
			} else if r == 'b' {
				n.errorf(`keepalived reads \b as a backspace; write \\b`)
			} else if !strings.ContainsRune(`\"' /#!`, r) {
				n.warnf(`keepalived reads \%c as %[1]c; write \\%[1]c`, r)
			}
			out.WriteRune(r)
		case r == '\\':
			escaped = true
		case r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote = r
		case quote == 0 && unicode.IsSpace(r):
			return ""
		default:
			out.WriteRune(r)
		}
	}
	if escaped || quote != 0 {
		return ""
	}
	return out.String()
}
