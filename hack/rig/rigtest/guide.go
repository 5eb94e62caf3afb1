package rigtest

import (
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// bgpGuide is docs/guides/bgp.md in the guest.
const bgpGuide = network.BinDir + "/bgp.md"

// GuideExample returns the first code block of a language in the manual's page on BGP.
func GuideExample(t *testing.T, language string) string {
	t.Helper()
	return CodeBlock(t, bgpGuide, language)
}

// GuideBGP returns the BGP settings of the chart values in the same page.
func GuideBGP(t *testing.T) *v1alpha1.BGP {
	t.Helper()
	return bgpValues(t, bgpGuide)
}

func bgpValues(t *testing.T, file string) *v1alpha1.BGP {
	t.Helper()
	var values struct {
		Range []string                  `json:"range"`
		Pool  v1alpha1.DirectorPoolSpec `json:"pool"`
	}
	Must(t, yaml.UnmarshalStrict([]byte(CodeBlock(t, file, "yaml values")), &values))
	return values.Pool.BGP
}

// CodeBlock returns the first code block of a Markdown file whose info string is language.
func CodeBlock(t *testing.T, file, language string) string {
	t.Helper()
	page, err := os.ReadFile(file)
	Must(t, err)
	_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
	block, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatalf("%s has no code block for %s", file, language)
	}
	return block
}
