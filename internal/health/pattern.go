package health

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"regexp"
	"regexp/syntax"
)

const (
	// maxPatternSize bounds a regular expression with its repetitions expanded. 256 characters can expand to
	// 250,000 instructions.
	maxPatternSize = 10000
	// maxUninterruptedSteps bounds pattern size times text length for the fast matcher, which
	// cannot be canceled.
	maxUninterruptedSteps = 32 << 20
)

// pattern is a tenant's regular expression.
type pattern struct {
	compiled *regexp.Regexp
	size     int
}

// compilePattern returns nil for the empty text.
func compilePattern(text string) (*pattern, error) {
	if text == "" {
		return nil, nil
	}
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	size := expandedSize(parsed)
	if size > maxPatternSize {
		return nil, fmt.Errorf("its repetitions expand to %d elements, and the limit is %d", size, maxPatternSize)
	}
	compiled, err := regexp.Compile(text)
	return &pattern{compiled, size}, err
}

func expandedSize(re *syntax.Regexp) int {
	size := 0
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		return size * max(re.Min, re.Max, 1)
	}
	return size + 1
}

// match reports whether the text contains a match. A nil pattern matches nothing.
func (p *pattern) match(ctx context.Context, text []byte) (bool, error) {
	if p == nil {
		return false, nil
	}
	unlock, err := meterOf(ctx).lockProcessor(ctx)
	if err != nil {
		return false, err
	}
	defer unlock()
	if len(text) <= maxUninterruptedSteps/p.size {
		return p.compiled.Match(text), nil
	}
	return p.compiled.MatchReader(cancelableReader{bytes.NewReader(text), ctx.Err}), ctx.Err()
}

// cancelableReader ends its text early once canceled returns an error.
type cancelableReader struct {
	text     io.RuneReader
	canceled func() error
}

// ReadRune implements io.RuneReader.
func (r cancelableReader) ReadRune() (rune, int, error) {
	if err := r.canceled(); err != nil {
		return 0, 0, err
	}
	return r.text.ReadRune()
}
