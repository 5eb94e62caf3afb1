package health

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"unique"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Question is what a check asks and expects besides its type and its address, as the API
// writes it. The zero Question is a type's default. Two are equal if their texts are, and
// comparing them costs the same however long they are.
type Question struct{ text unique.Handle[string] }

// QuestionOf returns the Question with a text that String returned.
func QuestionOf(text string) Question {
	if text == "" {
		return Question{}
	}
	return Question{unique.Make(text)}
}

// String returns the text, which is empty for the zero Question.
func (q Question) String() string {
	if q == (Question{}) {
		return ""
	}
	return q.text.Value()
}

// Equal says whether q and other ask the same.
func (q Question) Equal(other Question) bool { return q == other }

// usesTLS relies on JSON escaping the quotation marks inside values.
func (q Question) usesTLS() bool { return strings.Contains(q.String(), `"tls":`) }

// Read returns what a check asks, for a Target. Its error names the field that cannot be meant.
func Read(check *v1alpha1.HealthCheck) (Type, Question, error) {
	kind := Type(check.Type)
	if kind == "" {
		kind = TCP
	}
	read := offered[kind]
	if read == nil {
		return "", Question{}, fmt.Errorf("the type %q is unknown", check.Type)
	}
	if kind == TCP && check.Target == v1alpha1.HealthCheckVirtualAddress {
		return VIP, Question{}, nil
	}
	asked := v1alpha1.HealthCheck{
		HTTP: check.HTTP, GRPC: check.GRPC, SMTP: check.SMTP, DNS: check.DNS, UDP: check.UDP, TLS: check.TLS,
	}
	if asked == (v1alpha1.HealthCheck{}) {
		return kind, Question{}, nil // Most are: every plan reads all checks of its VirtualServers.
	}
	if _, err := read(&asked); err != nil {
		return "", Question{}, err
	}
	text, err := json.Marshal(asked)
	if err != nil {
		return "", Question{}, err
	}
	return kind, QuestionOf(string(text)), nil
}

// try asks a target once, as Checker.Check does.
type try func(context.Context, Target) (Answer, error)

// plain returns a try that passes or fails and says no more.
func plain(ask func(ctx context.Context, server netip.AddrPort) error) try {
	return func(ctx context.Context, target Target) (Answer, error) {
		return Answer{}, ask(ctx, netip.AddrPortFrom(target.Addr, target.Port))
	}
}

// reader makes a try of a check's block in the API. Many goroutines call the try at once.
type reader func(*v1alpha1.HealthCheck) (try, error)

// offered are the types of checks that users can ask for.
var offered = map[Type]reader{
	TCP:  readTCP,
	HTTP: readHTTP,
	GRPC: readGRPC,
	SMTP: readSMTP,
	DNS:  readDNS,
	UDP:  readUDP,
	ICMP: readICMP,
}

// mostTries bounds how many questions a type remembers having read.
const mostTries = 4096

// asker is the Checker of a type that users can ask for. It reads each Question once.
type asker struct {
	read reader

	mu    sync.Mutex
	tries map[Question]try
}

// Check implements Checker.
func (a *asker) Check(ctx context.Context, target Target) (Answer, error) {
	ask, err := a.tryOf(target.Question)
	if err != nil {
		return Answer{}, fmt.Errorf("%w: %w", ErrInconclusive, err)
	}
	return ask(ctx, target)
}

func (a *asker) tryOf(question Question) (try, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if ask, known := a.tries[question]; known {
		return ask, nil
	}
	var check v1alpha1.HealthCheck
	if text := question.String(); text != "" {
		if err := json.Unmarshal([]byte(text), &check); err != nil {
			return nil, err
		}
	}
	ask, err := a.read(&check)
	if err != nil {
		return nil, err
	}
	if a.tries == nil || len(a.tries) >= mostTries {
		a.tries = map[Question]try{}
	}
	a.tries[question] = ask
	return ask, nil
}
