package source

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// File is text with Unix line ends. Comments in legacy encodings keep their bytes.
type File struct {
	Name, Text string
	// HadBOM means that the file began with a byte order mark.
	HadBOM bool
}

var (
	lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")
	// legacyPunctuation covers the quotes and spaces of GBK and Windows-1252.
	legacyPunctuation = strings.NewReplacer("\xa1\xb0", "“", "\xa1\xb1", "”", "\xa1\xa1", "\u3000", "\x93", "“", "\x94", "”", "\xa0", "\u00a0")
	punctuation       = map[rune]rune{'“': '"', '”': '"', '„': '"', '‘': '\'', '’': '\'', '–': '-', '−': '-', '｛': '{', '｝': '}', '＃': '#', '！': '!'}
)

func decode(name string, data []byte) File {
	text := string(data)
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		text = decodeUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		text = decodeUTF16(data, binary.BigEndian)
	}
	text, bom := strings.CutPrefix(text, "\ufeff")
	return File{Name: name, Text: lineEnds.Replace(strings.TrimSuffix(text, "\x1a")), HadBOM: bom}
}

func decodeUTF16(data []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units))
}

// Lines iterates over the lines, without their ends.
func (f File) Lines() iter.Seq2[Pos, string] {
	return func(yield func(Pos, string) bool) {
		at := Pos{File: f.Name}
		for line := range strings.SplitSeq(f.Text, "\n") {
			at.Line++
			if !yield(at, line) {
				return
			}
		}
	}
}

// Plain replaces the typographic quotes, dashes and spaces of a line that was copied from a web page
// or a word processor. It leaves text between ASCII quotes alone.
func Plain(line string) string {
	if !utf8.ValidString(line) {
		line = legacyPunctuation.Replace(line)
	}
	quoted := false
	return strings.Map(func(r rune) rune {
		switch {
		case r == '"':
			quoted = !quoted
		case quoted || r < utf8.RuneSelf:
		case unicode.IsSpace(r):
			return ' '
		case unicode.Is(unicode.Cf, r):
			return -1
		case punctuation[r] != 0:
			return punctuation[r]
		}
		return r
	}, line)
}
