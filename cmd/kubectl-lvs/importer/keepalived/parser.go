package keepalived

import (
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

// parser builds the tree of blocks. As in keepalived, keywords open blocks and braces do not: after
// an unknown keyword, "{" is ignored and its "}" closes the enclosing block. The grammar therefore
// bounds the depth of the tree.
type parser struct {
	source.Report
	rest []statement
}

func parse(statements []statement, report source.Report) (*node, error) {
	depth := 0
	for _, s := range statements {
		depth = max(0, depth+nesting[s.words[0]])
		if depth > maxDepth {
			return nil, fmt.Errorf("%s: blocks exceed the limit of %d levels", s.pos, maxDepth)
		}
	}
	p, root := &parser{report, statements}, &node{name: "the top level", report: report}
	for end := p.block(root, top); end != nil; end = p.block(root, top) {
		p.Warnf(end.pos, `this "}" closes no block`)
	}
	return root, nil
}

var nesting = map[string]int{"{": 1, "}": -1}

func (p *parser) next() *node {
	s := p.rest[0]
	p.rest = p.rest[1:]
	return &node{pos: s.pos, name: s.words[0], args: s.words[1:], raw: s.raw, report: p.Report}
}

func (p *parser) acceptBrace() bool {
	found := len(p.rest) > 0 && p.rest[0].words[0] == "{"
	if found {
		p.rest = p.rest[1:]
	}
	return found
}

// block reads the children of parent. It returns the closing brace, or nil at the end of the input.
func (p *parser) block(parent *node, in scope) *node {
	for len(p.rest) > 0 {
		n := p.next()
		n.keyword = lookup(in, n.name)
		switch {
		case n.name == "}":
			return n
		case n.name == "{":
			p.Errorf(n.pos, `keepalived ignores this "{", so its "}" ends %s early; a block's keyword must start a line`, parent.name)
		case n.keyword == nil:
			p.unknown(n, parent, in)
		default:
			parent.children = append(parent.children, n)
			p.body(n)
		}
	}
	return nil
}

func (p *parser) body(n *node) {
	inner := n.keyword.opens
	if inner == 0 {
		return
	}
	if !p.acceptBrace() {
		p.Errorf(n.pos, `%s lacks its "{"; keepalived reads everything up to the next "}" as part of it`, n.name)
	}
	if inner == list {
		p.list(n)
	} else if p.block(n, inner) == nil {
		p.Warnf(n.pos, `%s lacks its "}"`, n.name)
	}
}

// list reads a block whose lines are not checked against keywords.
func (p *parser) list(parent *node) {
	for depth := 1; len(p.rest) > 0; {
		n := p.next()
		depth += nesting[n.name]
		if depth == 0 {
			return
		}
		if n.name == "virtual_server" || n.name == "vrrp_instance" {
			p.Errorf(n.pos, `%s is not imported, because it is inside %s; add the missing "}"`, n.name, parent.name)
		}
		if nesting[n.name] == 0 {
			parent.entries = append(parent.entries, n)
		}
	}
	p.Errorf(parent.pos, `%s lacks its "}", and contains the rest of the file`, parent.name)
}

func (p *parser) unknown(n, parent *node, in scope) {
	message := fmt.Sprintf("keepalived does not know %.40q in %s, and ignores it", n.name, parent.name)
	severity := source.Warning
	if p.acceptBrace() {
		severity = source.Error
		if in != top {
			message += fmt.Sprintf(`; its "}" then ends %s early`, parent.name)
		}
	}
	switch {
	case n.name == "nb_get_retry":
		message += "; write retry instead"
	case index[n.name] != nil:
		message += "; it belongs in another block"
	default:
		if name := similar(in, n.name); name != "" {
			message += "; did you mean " + name + "?"
		}
	}
	p.Addf(n.pos, severity, "%s", message)
}

// similar returns a keyword that differs from word in case, or in at most two adjacent letters.
func similar(in scope, word string) string {
	word = strings.ToLower(word)
	for _, k := range keywords {
		if k.in&in == 0 {
			continue
		}
		for name := range strings.FieldsSeq(k.names) {
			if a, b := trimCommon(word, strings.ToLower(name)); max(len(a), len(b)) <= min(2, len(name)/3) {
				return name
			}
		}
	}
	return ""
}

func trimCommon(a, b string) (string, string) {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return a, b
}
