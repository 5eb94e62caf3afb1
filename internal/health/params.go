package health

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"unique"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Params holds the type-specific settings of a check as interned JSON, so comparisons take constant
// time. The zero value selects the type's defaults.
type Params struct{ text unique.Handle[string] }

// ParamsOf is the inverse of Params.String.
func ParamsOf(text string) Params {
	if text == "" {
		return Params{}
	}
	return Params{unique.Make(text)}
}

// String returns the JSON text, which is empty for the zero value.
func (p Params) String() string {
	if p == (Params{}) {
		return ""
	}
	return p.text.Value()
}

// Equal reports whether both have the same text.
func (p Params) Equal(other Params) bool { return p == other }

// usesTLS relies on JSON escaping the quotation marks inside values.
func (p Params) usesTLS() bool { return strings.Contains(p.String(), `"tls":`) }

// readsBody reports whether an HTTP check reads the response body. Like usesTLS, it relies on JSON's escaping.
func (p Params) readsBody() bool { return strings.Contains(p.String(), `"body":`) }

// Parse validates a check and returns its type and parameters. An error names the invalid field.
func Parse(check *v1alpha1.HealthCheck) (Type, Params, error) {
	kind := Type(check.Type)
	if kind == "" {
		kind = TCP
	}
	if kind == APIServer || kind == VIP {
		return kind, Params{}, nil
	}
	parse := parsers[kind]
	if parse == nil {
		return "", Params{}, fmt.Errorf("the type %q is unknown", check.Type)
	}
	if kind == TCP && check.Target == v1alpha1.HealthCheckVirtualAddress {
		return VIP, Params{}, nil
	}
	spec := OptionsOf(*check)
	if reflect.ValueOf(&spec).Elem().IsZero() {
		return kind, Params{}, nil // The common case. Every plan parses all its checks.
	}
	if _, err := parse(&spec); err != nil {
		return "", Params{}, err
	}
	text, err := json.Marshal(spec)
	if err != nil {
		return "", Params{}, err
	}
	return kind, ParamsOf(string(text)), nil
}

// OptionsOf returns the part of a check that Params hold: what it sends and expects. It clears the fields that plans
// read for every type, so that a new option reaches its parser without being listed here.
func OptionsOf(check v1alpha1.HealthCheck) v1alpha1.HealthCheck {
	var none v1alpha1.HealthCheck
	check.Name, check.Type, check.Port, check.Target = "", "", 0, ""
	check.Interval, check.Timeout, check.RetryInterval = none.Interval, none.Timeout, none.RetryInterval
	check.FailureThreshold, check.SuccessThreshold, check.InitialState = 0, 0, ""
	return check
}

// checkFunc performs one attempt, like Checker.Check. It must be safe for concurrent use.
type checkFunc func(context.Context, Target) (Feedback, error)

// passFail adapts a check that returns no Feedback.
func passFail(run func(ctx context.Context, server netip.AddrPort) error) checkFunc {
	return func(ctx context.Context, target Target) (Feedback, error) {
		return Feedback{}, run(ctx, netip.AddrPortFrom(target.Addr, target.Port))
	}
}

// parser builds a checkFunc from the API's description of a check.
type parser func(*v1alpha1.HealthCheck) (checkFunc, error)

// parsers has an entry for each type of check that users can configure.
var parsers = map[Type]parser{
	TCP:  parseTCP,
	HTTP: parseHTTP,
	GRPC: parseGRPC,
	SMTP: parseSMTP,
	DNS:  parseDNS,
	UDP:  parseUDP,
	ICMP: parseICMP,
}

// maxCachedChecks limits the cache of one cachingChecker.
const maxCachedChecks = 4096

// cachingChecker is a Checker that parses each Params value once.
type cachingChecker struct {
	parse parser

	mu    sync.Mutex
	cache map[Params]checkFunc
}

// Check implements Checker.
func (c *cachingChecker) Check(ctx context.Context, target Target) (Feedback, error) {
	run, err := c.checkFor(target.Params)
	if err != nil {
		return Feedback{}, fmt.Errorf("%w: %w", ErrInconclusive, err)
	}
	return run(ctx, target)
}

func (c *cachingChecker) checkFor(params Params) (checkFunc, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if run, cached := c.cache[params]; cached {
		return run, nil
	}
	var check v1alpha1.HealthCheck
	if text := params.String(); text != "" {
		if err := json.Unmarshal([]byte(text), &check); err != nil {
			return nil, err
		}
	}
	run, err := c.parse(&check)
	if err != nil {
		return nil, err
	}
	if c.cache == nil || len(c.cache) >= maxCachedChecks {
		c.cache = map[Params]checkFunc{}
	}
	c.cache[params] = run
	return run, nil
}
