package model

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// format repeats the CRD's validation of a string, because the import has no API server to ask.
// test/crd checks that they agree.
type format struct {
	maxLength int
	pattern   *regexp.Regexp
}

var (
	pathFormat       = format{1024, regexp.MustCompile(`^/[!-~]*$`)}
	hostFormat       = format{259, regexp.MustCompile(`^[-\w.:\[\]]+$`)}
	digestFormat     = format{32, regexp.MustCompile(`^[[:xdigit:]]{32}$`)}
	hexFormat        = format{2048, regexp.MustCompile(`^([[:xdigit:]]{2})+$`)}
	helloFormat      = format{253, regexp.MustCompile(`^[-.:[:alnum:]\[\]]+$`)}
	serverNameFormat = format{253, regexp.MustCompile(`^[-\w.]+$`)}
	dnsNameFormat    = format{253, regexp.MustCompile(`^(\.|[-*\w]{1,63}(\.[-*\w]{1,63})*\.?)$`)}
	dnsTypeFormat    = format{6, regexp.MustCompile(`^(A|AAAA|CNAME|DNSKEY|MX|NS|PTR|RRSIG|SOA|SRV|TXT)$`)}
	statusFormat     = format{7, regexp.MustCompile(`^[1-5]\d\d(-[1-5]\d\d)?$`)}
	// U+FFFD marks bytes that were not UTF-8.
	expressionFormat = format{256, regexp.MustCompile(`^([^\x{FFFD}\pC]|\t)*$`)}
)

func (f format) validate(field, value string) error {
	if value != "" && (len(value) > f.maxLength || !f.pattern.MatchString(value)) {
		return fmt.Errorf("%.60q is not valid for %s", value, field)
	}
	return nil
}

func validateRequest(c *v1alpha1.HealthCheck) (err error) {
	switch {
	case c.HTTP != nil:
		err = validateHTTP(c.HTTP)
	case c.SMTP != nil:
		err = helloFormat.validate("smtp.helloName", c.SMTP.HelloName)
	case c.DNS != nil:
		err = cmp.Or(dnsNameFormat.validate("dns.name", c.DNS.Name), dnsTypeFormat.validate("dns.type", string(c.DNS.Type)))
	case c.UDP != nil:
		err = cmp.Or(hexFormat.validate("udp.payload", c.UDP.Payload), hexFormat.validate("udp.replyBegins", c.UDP.ReplyBegins))
	}
	if c.TLS != nil {
		err = cmp.Or(err, serverNameFormat.validate("tls.serverName", c.TLS.ServerName))
	}
	return err
}

func validateHTTP(h *v1alpha1.HTTPCheck) error {
	_, err := url.ParseRequestURI(h.Path)
	err = cmp.Or(pathFormat.validate("http.path", h.Path), hostFormat.validate("http.host", h.Host), err)
	for i, status := range h.Statuses {
		if first, last, isRange := strings.Cut(status.String(), "-"); i == 16 || first == "" || isRange && last < first {
			return errors.New("http.statuses takes at most 16 codes or ascending ranges")
		}
		err = cmp.Or(err, statusFormat.validate("http.statuses", status.String()))
	}
	if err != nil || h.Body == nil {
		return err
	}
	expression := cmp.Or(h.Body.Matches, h.Body.MatchesNot)
	if err := expressionFormat.validate("http.body.matches", expression); err != nil {
		return err
	}
	if _, err := regexp.Compile(expression); err != nil {
		return fmt.Errorf("rewrite its regular expression in RE2 syntax: %w", err)
	}
	return digestFormat.validate("http.body.md5", h.Body.MD5)
}
