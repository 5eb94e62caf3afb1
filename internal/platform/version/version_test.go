package version

import (
	"runtime/debug"
	"testing"
)

func TestFromBuild(t *testing.T) {
	const commit, pseudo = "1a2b3c4d5e6f7a8b", "v1.2.1-0.20270101120000-1a2b3c4d5e6f"
	for name, tc := range map[string]struct{ module, revision, want string }{
		"go install of a tag":           {"v1.2.0", "", "v1.2.0"},
		"go install of a prerelease":    {"v1.3.0-rc.1", "", "v1.3.0-rc.1"},
		"go install of a commit":        {pseudo, "", "v" + Source + "+1a2b3c4"},
		"go install before any tag":     {"v0.0.0-20270101120000-1a2b3c4d5e6f", "", "v" + Source + "+1a2b3c4"},
		"a checkout":                    {pseudo, commit, "v" + Source + "+1a2b3c4"},
		"an edited checkout of a tag":   {"v1.2.0+dirty", commit, "v" + Source + "+1a2b3c4"},
		"a build without a repository":  {"(devel)", "", "v" + Source + "+dev"},
		"a build without a main module": {"", "", "v" + Source + "+dev"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: tc.module}}
		if tc.revision != "" {
			info.Settings = []debug.BuildSetting{{Key: "vcs.revision", Value: tc.revision}}
		}
		if got := fromBuild(info); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
