package trackscript

import (
	"slices"
	"strings"
)

// effect is what an option means for the check.
type effect int

const (
	unknown effect = iota
	ignored
	ignoredValue
	timeout
	fail
	head
	scan
)

func (e effect) takesValue() bool { return e == ignoredValue || e == timeout }

// syntax lists the options of a program, separated by spaces.
type syntax map[effect]string

var netcat = syntax{ignored: "-n -v -4 -6", timeout: "-w --wait", scan: "-z"}

var programs = map[string]syntax{
	"curl": {
		ignored:      "-s --silent -S --show-error -k --insecure -g --globoff -q -4 -6",
		ignoredValue: "-o --output --connect-timeout --noproxy",
		timeout:      "-m --max-time",
		fail:         "-f --fail",
		head:         "-I --head",
	},
	"wget": {
		ignored:      "-q --quiet --no-verbose --no-check-certificate --no-proxy -4 -6",
		ignoredValue: "-O --output-document -t --tries",
		timeout:      "-T --timeout",
		head:         "--spider",
	},
	"nc":     netcat,
	"ncat":   netcat,
	"netcat": netcat,
}

func (s syntax) lookup(name string) effect {
	for e, names := range s {
		if slices.Contains(strings.Fields(names), name) {
			return e
		}
	}
	return unknown
}

// values holds the options of a command, with their arguments.
type values map[effect]string

func (v values) has(e effect) bool {
	_, found := v[e]
	return found
}

// parseOptions separates options from operands as getopt does. It modifies words.
func parseOptions(s syntax, words []string) (options values, operands []string, ok bool) {
	options = values{}
	for len(words) > 0 {
		word := words[0]
		if len(word) < 2 || word[0] != '-' {
			operands = append(operands, word)
			words = words[1:]
			continue
		}
		name, rest := word[:2], word[2:]
		long := name == "--"
		if long {
			name, rest, _ = strings.Cut(word, "=")
		}
		e := s.lookup(name)
		options[e] = rest
		switch attached := rest != ""; {
		case e == unknown:
			return nil, nil, false
		case e.takesValue() == attached:
			words = words[1:]
		case e.takesValue() && len(words) > 1:
			options[e] = words[1]
			words = words[2:]
		case attached && !long:
			words[0] = "-" + rest
		default:
			return nil, nil, false
		}
	}
	return options, operands, true
}
