package health

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // It is what keepalived's digests are.
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// bodyCheck compares the body of an HTTP response with what a check expects.
type bodyCheck struct {
	expected            *v1alpha1.HTTPBody
	required, forbidden *pattern
}

// newBodyCheck returns nil if the body does not have to be read.
func newBodyCheck(expected *v1alpha1.HTTPBody) (*bodyCheck, error) {
	if expected == nil {
		return nil, nil
	}
	required, err := compilePattern(expected.Matches)
	if err != nil {
		return nil, fmt.Errorf("http.body.matches: %w", err)
	}
	forbidden, err := compilePattern(expected.MatchesNot)
	if err != nil {
		return nil, fmt.Errorf("http.body.matchesNot: %w", err)
	}
	return &bodyCheck{expected, required, forbidden}, nil
}

func (c *bodyCheck) check(ctx context.Context, from io.Reader) error {
	meterOf(ctx).beginBody()
	body, err := io.ReadAll(io.LimitReader(from, mostBody+1))
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return failed("it closed the connection in the middle of its body")
	case err != nil:
		return httpError(err)
	case !bytes.Contains(body, []byte(c.expected.Contains)):
		return failure{"its body lacks " + quoted(c.expected.Contains), beginning(body)}
	}
	if err := c.checkPatterns(ctx, body); err != nil {
		return err
	}
	switch {
	case len(body) > mostBody && (c.expected.MD5 != "" || c.forbidden != nil):
		return failed(fmt.Sprintf("its body is longer than %d MiB", mostBody>>20))
	case c.expected.MD5 != "":
		return checkDigest(body, c.expected.MD5)
	default:
		return nil
	}
}

func (c *bodyCheck) checkPatterns(ctx context.Context, body []byte) error {
	found, err := c.required.match(ctx, body)
	if err != nil {
		return err
	}
	if c.required != nil && !found {
		return failure{"its body does not match " + quoted(c.expected.Matches), beginning(body)}
	}
	if found, err = c.forbidden.match(ctx, body); err == nil && found {
		return failed("its body matches " + quoted(c.expected.MatchesNot))
	}
	return err
}

func checkDigest(body []byte, expected string) error {
	sum := md5.Sum(body) //nolint:gosec // See the import.
	if digest := hex.EncodeToString(sum[:]); !strings.EqualFold(digest, expected) {
		return fmt.Errorf("its body has the digest %s, expected %s", digest, strings.ToLower(expected))
	}
	return nil
}

// beginning quotes the start of a body.
func beginning(body []byte) string {
	if len(body) == 0 {
		return "; it is empty"
	}
	return "; it begins " + quoted(string(body[:min(len(body), mostQuoted)]))
}
