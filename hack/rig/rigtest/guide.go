package rigtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// bgpGuide is docs/guides/bgp.md in the guest.
const bgpGuide = network.BinDir + "/bgp.md"

// UpgradeGuide is docs/upgrade.md in the guest.
const UpgradeGuide = network.BinDir + "/upgrade.md"

// SizingGuide is docs/guides/sizing.md in the guest.
const SizingGuide = network.BinDir + "/sizing.md"

// FloatingGuide is docs/guides/floating.md in the guest.
const FloatingGuide = network.BinDir + "/floating.md"

// GuideExample returns the first code block of a language in the manual's page on BGP.
func GuideExample(t *testing.T, language string) string {
	t.Helper()
	return CodeBlock(t, bgpGuide, language)
}

// GuideSection returns the BGP settings and the configuration of BIRD that follow a heading of the same page.
func GuideSection(t *testing.T, heading string) (settings *v1alpha1.BGP, bird string) {
	t.Helper()
	page, err := os.ReadFile(bgpGuide)
	Must(t, err)
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	file := filepath.Join(t.TempDir(), "section.md")
	Must(t, os.WriteFile(file, []byte(section), 0o600))
	return bgpValues(t, file), CodeBlock(t, file, "bird")
}

// FollowGuide runs a guide's block "sh NAME" as the administrator. It needs Options.Kubectl.
func FollowGuide(t *testing.T, file, name, variables string) {
	t.Helper()
	StartGuide(t, file, name, variables)()
}

// guideTimeout exceeds the timeouts in the guides' own commands.
const guideTimeout = 10 * time.Minute

// StartGuide is FollowGuide in the background. Its result waits for the block, and returns the output.
func StartGuide(t *testing.T, file, name, variables string) (wait func() string) {
	t.Helper()
	// The low priority stands for another computer.
	const format = "set -e; cd /run; renice -n 19 -p $$ >/dev/null; export HOME=/run PATH=$PATH:%s KUBECONFIG=%s %s\n%s"
	script := fmt.Sprintf(format, network.BinDir, network.Kubeconfig("admin"), variables, CodeBlock(t, file, "sh "+name))
	var output string
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(t.Context(), guideTimeout)
		defer cancel()
		var err error
		output, err = network.Run(ctx, "", "", "sh", "-c", script)
		done <- err
	}()
	return func() string {
		t.Helper()
		Must(t, <-done)
		return output
	}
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
