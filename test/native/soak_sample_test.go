//go:build rig

package native

import (
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/growth"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// One allocation site may grow by heapMargin KiB and by heapFraction of its size, because a profile has a sampling error.
const heapMargin, heapFraction = 100, 0.05

// bounded matches the functions whose allocations have a limit that the test does not reach.
var bounded = regexp.MustCompile(strings.Join([]string{
	`tools/events|recordEvents`, // Events expire after 12 minutes.
	`hosts\.\(\*Table\)`,        // Records expire after an hour.
	`RouteCache|recordRoutes`,   // These caches are emptied when they are full.
	`prometheus\.addToBucket`,   // A native histogram has a maximum number of buckets.
	`vacancyTracker`,            // The map keeps the capacity of the minute with the most deleted pods.
}, "|"))

func (s *soak) sample(t *testing.T, name string) growth.Sample {
	t.Helper()
	sample := growth.Sample{}
	for _, p := range s.processes {
		// The first collection empties the pools, which the second frees.
		_, err := p.debug(t.Context(), "/debug/pprof/heap?gc=1")
		profile, secondErr := p.debug(t.Context(), "/debug/pprof/heap?gc=1")
		rigtest.Must(t, errors.Join(err, secondErr))
		keep(t, name+"-"+p.name+".pprof", profile)
		for site, kiB := range heapBySite(t, profile) {
			sample[p.name+": KiB allocated by "+site] = growth.Figure{Value: kiB, Margin: heapMargin + heapFraction*kiB}
		}
		sample.AddProcess(t, p.name, p.daemon)
		if p.name != "manager" {
			sample.AddHost(t, p.name, p.host)
		}
	}
	const own = "lvs-operator.io/v1alpha1"
	for kind, version := range map[string]string{
		"AddressClaim": own, "VirtualServer": own, "RealServerNode": own, "Director": own, "Lease": "coordination.k8s.io/v1",
	} {
		list := &metav1.PartialObjectMetadataList{Kind: kind + "List", APIVersion: version}
		rigtest.Must(t, s.API.List(t.Context(), list))
		sample["API: "+kind+"s"] = growth.Figure{Value: float64(len(list.Items))}
	}
	return sample
}

// checkLogs fails the test if a deleted namespace has caused an error.
func (s *soak) checkLogs(t *testing.T) {
	t.Helper()
	logs, err := filepath.Glob(network.Log("*"))
	rigtest.Must(t, err)
	aboutNamespace := regexp.MustCompile(`level=ERROR.*(is being terminated|namespaces \S+ not found).*`)
	for _, file := range logs {
		text, err := os.ReadFile(file)
		rigtest.Must(t, err)
		keep(t, filepath.Base(file), string(text))
		if lines := aboutNamespace.FindAll(text, -1); len(lines) > 0 {
			t.Errorf("%s has %d errors about deleted namespaces, such as %s", file, len(lines), lines[0])
		}
	}
}

// keep does nothing without the flag -profiles.
func keep(t *testing.T, name, content string) {
	t.Helper()
	if *profiles != "" {
		rigtest.Must(t, harness.WriteFile(filepath.Join(*profiles, name), []byte(content)))
	}
}

// heapBySite returns the live KiB of a heap profile, by the innermost function of this project or of client-go.
// It omits what is bounded.
func heapBySite(t *testing.T, profile string) map[string]float64 {
	t.Helper()
	unzipped, err := gzip.NewReader(strings.NewReader(profile))
	rigtest.Must(t, err)
	raw, err := io.ReadAll(unzipped)
	rigtest.Must(t, err)
	// The field numbers are those of profile.proto.
	_, top := protoFields(raw)
	names, frames, sites := map[uint64]string{}, map[uint64][]string{}, map[string]float64{}
	for _, function := range top[5] {
		numbers, _ := protoFields(function)
		names[numbers[1][0]] = string(top[6][numbers[2][0]])
	}
	for _, location := range top[4] {
		id, messages := protoFields(location)
		for _, line := range messages[4] {
			numbers, _ := protoFields(line)
			frames[id[1][0]] = append(frames[id[1][0]], names[numbers[1][0]])
		}
	}
	for _, sample := range top[2] {
		numbers, packed := protoFields(sample)
		for field := range protowire.Number(3) {
			for rest := slices.Concat(packed[field]...); len(rest) > 0; {
				value, size := protowire.ConsumeVarint(rest)
				numbers[field], rest = append(numbers[field], value), rest[size:]
			}
		}
		var stack []string
		for _, location := range numbers[1] {
			stack = append(stack, frames[location]...)
		}
		if numbers[2][3] == 0 || slices.ContainsFunc(stack, bounded.MatchString) {
			continue
		}
		site := "other libraries"
		for _, prefix := range []string{"k8s.io/client-go/", "github.com/lvs-operator/lvs-operator/"} {
			if i := slices.IndexFunc(stack, func(name string) bool { return strings.HasPrefix(name, prefix) }); i >= 0 {
				site = strings.TrimPrefix(stack[i], prefix)
			}
		}
		sites[site] += float64(numbers[2][3]) / 1024
	}
	return sites
}

func protoFields(message []byte) (numbers map[protowire.Number][]uint64, others map[protowire.Number][][]byte) {
	numbers, others = map[protowire.Number][]uint64{}, map[protowire.Number][][]byte{}
	for len(message) > 0 {
		field, kind, tag := protowire.ConsumeTag(message)
		if kind == protowire.VarintType {
			value, size := protowire.ConsumeVarint(message[tag:])
			numbers[field], message = append(numbers[field], value), message[tag+size:]
		} else {
			value, size := protowire.ConsumeBytes(message[tag:])
			others[field], message = append(others[field], value), message[tag+size:]
		}
	}
	return numbers, others
}
