package health

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // keepalived's digests are MD5.
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// bodyCheck validates the body of an HTTP response.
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
	body, err := io.ReadAll(io.LimitReader(from, maxBodyBytes+1))
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return failed("connection closed before the end of the response body")
	case err != nil:
		return httpError(err)
	case !bytes.Contains(body, []byte(c.expected.Contains)):
		return failure{"response body does not contain " + quoted(c.expected.Contains), excerpt(body)}
	}
	if err := c.checkPatterns(ctx, body); err != nil {
		return err
	}
	switch {
	case len(body) > maxBodyBytes && (c.expected.MD5 != "" || c.forbidden != nil):
		return failed(fmt.Sprintf("response body is larger than %d MiB", maxBodyBytes>>20))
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
		return failure{"response body does not match " + quoted(c.expected.Matches), excerpt(body)}
	}
	if found, err = c.forbidden.match(ctx, body); err == nil && found {
		return failed("response body matches the forbidden pattern " + quoted(c.expected.MatchesNot))
	}
	return err
}

func checkDigest(body []byte, expected string) error {
	sum := md5.Sum(body) //nolint:gosec // See the import.
	if digest := hex.EncodeToString(sum[:]); !strings.EqualFold(digest, expected) {
		return fmt.Errorf("response body has MD5 digest %s, expected %s", digest, strings.ToLower(expected))
	}
	return nil
}

// excerpt quotes the start of a body for an error message.
func excerpt(body []byte) string {
	if len(body) == 0 {
		return "; the body is empty"
	}
	return "; the body starts with " + quoted(string(body[:min(len(body), maxQuotedBytes)]))
}
