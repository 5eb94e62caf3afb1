package goldenplans

import (
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata")

// The files of a scenario. The last five are the expected output; a missing one must be empty.
const (
	// objectsFile has VirtualServers, at most one DirectorPool, Namespaces, Pods, EndpointSlices,
	// RealServerNodes and Nodes.
	objectsFile = "objects.yaml"
	// siteFile is a site in YAML.
	siteFile = "site.yaml"
	// haveFile is the kernel's state. healthFile has lines such as "192.168.11.135:80 Up"; other
	// targets are unknown. With either file, wantFile holds the result of plan.Evaluate instead of
	// plan.For.
	haveFile   = "have"
	healthFile = "health"

	wantFile       = "want"
	checksFile     = "checks"
	drainingFile   = "draining"
	rejectionsFile = "rejections"
	// serversFile lists the real servers that have a note or are excluded.
	serversFile = "servers"
)

// site describes the director's environment.
type site struct {
	Source    string            `json:"source,omitempty"`
	Reserved  map[string]string `json:"reserved,omitempty"`
	Directors map[string]string `json:"directors,omitempty"`
	// Connections is the number of connections of each destination in the kernel.
	Connections uint32 `json:"connections,omitempty"`
	// DrainingFor is the age of all drains.
	DrainingFor metav1.Duration `json:"drainingFor,omitzero"`
	// Gateways maps networks to their gateway. All other addresses are directly connected.
	Gateways map[string]string `json:"gateways,omitempty"`
}

// scenario is the parsed input of one file.
type scenario struct {
	site       site
	servers    []v1alpha1.VirtualServer
	pool       *v1alpha1.DirectorPool
	namespaces map[string]map[string]string
	workload   workload
	// evaluate means that the scenario has a haveFile or a healthFile.
	evaluate bool
	have     netstate.State
	statuses map[string]health.Status
}

func TestScenarios(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			a := parseArchive(string(text))
			got := play(t, read(t, &a))
			for _, name := range []string{wantFile, checksFile, drainingFile, rejectionsFile, serversFile} {
				want, _ := a.file(name)
				if diff := cmp.Diff(strings.Split(want, "\n"), strings.Split(got[name], "\n")); diff != "" && !*update {
					t.Errorf("%s (-want +got):\n%s", name, diff)
				}
				a.set(name, got[name])
			}
			if *update {
				if err := os.WriteFile(path, a.bytes(), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func read(t *testing.T, a *archive) scenario {
	t.Helper()
	s := scenario{
		namespaces: map[string]map[string]string{}, workload: newWorkload(),
		have: netstate.New(), statuses: map[string]health.Status{},
	}
	if text, ok := a.file(siteFile); ok {
		decode(t, text, &s.site)
	}
	objects, _ := a.file(objectsFile)
	for document := range strings.SplitSeq(objects, "\n---\n") {
		s.readObject(t, document)
	}
	if text, ok := a.file(haveFile); ok {
		s.evaluate = true
		if err := s.have.UnmarshalText([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if text, ok := a.file(healthFile); ok {
		s.evaluate = true
		for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
			target, status, _ := strings.Cut(line, " ")
			s.statuses[target] = map[string]health.Status{"Up": health.Up, "Down": health.Down}[status]
		}
	}
	return s
}

func (s *scenario) readObject(t *testing.T, document string) {
	t.Helper()
	var kind metav1.TypeMeta
	if err := yaml.Unmarshal([]byte(document), &kind); err != nil {
		t.Fatal(err)
	}
	switch kind.Kind {
	case "VirtualServer":
		var vs v1alpha1.VirtualServer
		decode(t, document, &vs)
		s.servers = append(s.servers, vs)
		if s.namespaces[vs.Namespace] == nil {
			s.namespaces[vs.Namespace] = map[string]string{}
		}
	case "DirectorPool":
		s.pool = &v1alpha1.DirectorPool{}
		decode(t, document, s.pool)
	case "Namespace":
		var namespace metav1.PartialObjectMetadata
		decode(t, document, &namespace)
		s.namespaces[namespace.Name] = namespace.Labels
	default:
		if !s.workload.readObject(t, kind.Kind, document) {
			t.Fatalf("unsupported kind %q", kind.Kind)
		}
	}
}

func decode(t *testing.T, text string, into any) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
		t.Fatal(err)
	}
}

// play plans every VIP as a director does, and returns the output files.
func play(t *testing.T, s scenario) map[string]string {
	t.Helper()
	all := netstate.New()
	checks, draining, rejections := map[string]struct{}{}, map[string]struct{}{}, map[string]struct{}{}
	servers := map[string]struct{}{}
	for _, key := range s.keys() {
		desired, rejected := plan.For(s.snapshot(key))
		for _, r := range rejected {
			rejections[fmt.Sprintf("%s %s: %s", r.VirtualServer, r.Reason, r.Message)] = struct{}{}
		}
		for destination, of := range desired.Checks {
			for _, check := range of {
				checks[describe(destination, check)] = struct{}{}
			}
		}
		describeServers(servers, desired)
		state := desired.State
		if s.evaluate {
			var leaving map[netstate.DestinationKey]time.Time
			state, leaving = s.target(desired)
			for destination := range leaving {
				draining[destination.String()] = struct{}{}
			}
		}
		maps.Copy(all.Guard, state.Guard)
		maps.Copy(all.Addresses, state.Addresses)
		maps.Copy(all.Services, state.Services)
		maps.Copy(all.Destinations, state.Destinations)
	}
	text, err := all.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	return map[string]string{
		wantFile: string(text), checksFile: lines(checks), drainingFile: lines(draining), rejectionsFile: lines(rejections),
		serversFile: lines(servers),
	}
}

func (s *scenario) keys() []netstate.Key {
	var keys []netstate.Key
	for i := range s.servers {
		keys = append(keys, plan.Keys(&s.servers[i])...)
	}
	slices.SortFunc(keys, netstate.Key.Compare)
	return slices.Compact(keys)
}

func (s *scenario) snapshot(key netstate.Key) plan.Snapshot {
	snapshot := plan.Snapshot{
		Key:             key,
		Pool:            s.pool,
		NamespaceLabels: s.namespaces,
		Reserved:        byAddress(s.site.Reserved),
		Directors:       byAddress(s.site.Directors),
	}
	snapshot.VirtualServers = admission.Component(key, func(addr netip.Addr) []v1alpha1.VirtualServer {
		var found []v1alpha1.VirtualServer
		for _, vs := range s.servers {
			if slices.Contains(vs.Spec.Addresses, v1alpha1.IPAddress(addr.String())) {
				found = append(found, vs)
			}
		}
		return found
	})
	if s.site.Source != "" {
		snapshot.LocalNode.Source = netip.MustParseAddr(s.site.Source)
	}
	s.workload.addTo(&snapshot)
	snapshot.LocalNode.Reach = s.site.reach
	return snapshot
}

func byAddress(texts map[string]string) map[netip.Addr]string {
	addresses := map[netip.Addr]string{}
	for text, what := range texts {
		addresses[netip.MustParseAddr(text)] = what
	}
	return addresses
}

// target returns the state to program and the draining destinations.
func (s *scenario) target(desired plan.Desired) (netstate.State, map[netstate.DestinationKey]time.Time) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	have := netstate.Observation{State: s.have, Connections: map[netstate.DestinationKey]netstate.Connections{}}
	since := map[netstate.DestinationKey]time.Time{}
	for key := range s.have.Destinations {
		have.Connections[key] = netstate.Connections{Active: s.site.Connections}
		since[key] = now.Add(-s.site.DrainingFor.Duration)
	}
	known := plan.Health{Status: func(probe health.Probe) health.Status {
		return s.statuses[netip.AddrPortFrom(probe.Target.Addr, probe.Target.Port).String()]
	}}
	state, later, _ := plan.Evaluate(desired, have, known, plan.Memory{Draining: since}, now)
	return state, later.Draining
}

func describe(destination netstate.DestinationKey, check plan.Check) string {
	s := check.Probe.Schedule
	initially := "down"
	if check.InitiallyUp {
		initially = "up"
	}
	return fmt.Sprintf("%s: %s %s %s every %s timeout %s retry %s down after %d up after %d initially %s",
		destination, check.Name, check.Probe.Target.Type, netip.AddrPortFrom(check.Probe.Target.Addr, check.Probe.Target.Port),
		s.Interval, s.Timeout, s.RetryInterval, s.FailureThreshold, s.SuccessThreshold, initially)
}

func lines(set map[string]struct{}) string {
	var text strings.Builder
	for _, line := range slices.Sorted(maps.Keys(set)) {
		text.WriteString(line + "\n")
	}
	return text.String()
}
